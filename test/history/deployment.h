// The servers and proxies of a history run, and the faults that can be injected into them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "test/history/run_state.h"
#include "test/support/pgweir.h"

namespace weir::test::history {

enum class Topology {
  // Two proxies without contact, asynchronous replication, and node 0 as the primary.
  FixedPrimary,
  // Three proxies with the watchdog, and synchronous replication to any one standby.
  Failovers,
};

enum class Fault {
  KillChild,
  KillHealthProcess,
  KillProxy,
  KillStandby,
  KillStandbyBackend,
  Upgrade,
  CrashPrimary, // only with Topology::Failovers
  Switchover,   // likewise
};

// Of all proxies. These are lower bounds.
struct ProxyCounts {
  long pipelined = 0;
  long cache_hits = 0;
  bool has_discarded_reply = false; // an early read has failed its test
};

// Each method returns a line for the run's log. A fault that does not heal fails the current test.
class Deployment {
public:
  // Starts everything, creates the schema and enters the addresses in STATE. SETTINGS override the
  // defaults in every proxy. The seed decides which proxy gets which pooling mode.
  Deployment(RunState& state, Topology topology, const Settings& settings, unsigned seed);

  // Gives each standby a new apply delay, or pauses its replay.
  std::string change_lag();
  // Returns when the killed process or server has been replaced.
  std::string inject(Fault fault);
  // Ends the connections of all clients of the proxies.
  void kill_proxies();
  // The counts so far. Resets the proxies' statistics.
  ProxyCounts take_counts();
  // The values in a table on the primary.
  std::vector<int> values_in(const std::string& table) const;

private:
  void configure_servers();
  void start_proxies(const Settings& overrides, unsigned seed);
  std::string sql(int node, const std::string& statement) const;
  void label(int node) const;
  void set_lag(int node, int milliseconds, bool paused) const;
  int any_standby();
  void kill_one(const Pgweir& proxy, const std::string& title);
  std::string replace_primary(Fault fault);
  void switch_over(const Pgweir& proxy, int target) const;
  void await_health() const;
  void await_leader() const;

  RunState& state_;
  Topology topology_;
  Random random_;
  Cluster cluster_;
  std::vector<std::unique_ptr<Pgweir>> proxies_;
  ProxyCounts counts_;
};

} // namespace weir::test::history
