// Hides the real time that the servers of a Cluster take, so that tests under a virtual clock get
// the same result on every machine.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "test/session/virtual_clock.h"
#include "test/support/cluster.h"
#include "test/support/connection.h"

namespace weir::test {

class RealServers {
public:
  explicit RealServers(const Cluster& cluster);

  int port(int node) const { return cluster_.port(node); }
  // A superuser's direct connection to the database "app". Use it at once: before_request() then
  // also waits for what it has written.
  Connection& direct(int node);

  // Call it before a server gets a message. A standby then has replayed all WAL that the primary
  // had flushed after its last message, unless its replay is paused.
  void before_request(int node);
  // Flushes the WAL that no commit has flushed, as often as the WAL writer would.
  void on_time(Time now);
  void pause_replay(int standby);
  void resume_replay(int standby);

  // The process waits for a lock or in pg_sleep(), so its reply is not just late.
  bool is_blocked(int node, std::uint32_t pid);
  // Returns when the process has ended.
  void terminate(int node, std::uint32_t pid);

private:
  struct Standby {
    bool is_paused = false;
    std::string replayed; // a position that it is known to have reached
  };

  const Cluster& cluster_;
  std::vector<Connection> direct_;
  std::array<Standby, kNodes> standbys_;
  Time wal_written_at_{0};
  std::string flushed_; // by the primary; empty if it may have changed
};

} // namespace weir::test
