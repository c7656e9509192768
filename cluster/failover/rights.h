// Says aloud, once a node is known, what pgweir could not do there if the primary were lost: rights
// are missed at the start and not at the failure. And who promotes servers there already: two who
// do would make two primaries.
//
// A server that takes no writes since a planned change of the primary was cut short
// (switchover_servers.h) reads its configuration anew.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/pgclient/server_query.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

struct Rights {
  std::string user;
  bool promote = false;       // EXECUTE on pg_promote
  bool reload = false;        // EXECUTE on pg_reload_conf
  bool read_settings = false; // primary_conninfo is not shown to everybody
  bool alter_system = false;  // ALTER SYSTEM SET primary_conninfo
  bool slots = false;         // REPLICATION
  bool managed = false;       // Patroni is connected there
};

// The query for a server's Rights, and its result; nothing if the rows are malformed.
std::string rights_query();
std::optional<Rights> rights_in(const SqlRows& rows);

// What is missing and how to grant it; empty: nothing is. Pure.
std::string missing_rights(const Rights& rights);

// The hint for an ALTER SYSTEM that failed with `error`: it names allow_alter_system if that is the
// cause, and is `otherwise` if not.
const char* alter_system_hint(const Error& error, const char* otherwise);

class RightsReporter {
public:
  explicit RightsReporter(EventLoop& loop) : loop_(loop) {}
  // NODE is up, and LOGIN is how it would be promoted. Asks once for each server and user.
  // PROMOTES: missing rights are told.
  void look(int node, const ServerLogin& login, bool promotes);
  void look_again(int node, const ServerLogin& login);
  // Somebody else promotes servers of this cluster.
  bool managed() const { return managed_; }

private:
  void learn(int node, const Result<SqlRows>& rows);
  void reopen(int node);

  EventLoop& loop_;
  struct Asked {
    std::string whom; // server and user
    std::unique_ptr<ServerQuery> query;
    bool promotes = false;
  };
  std::array<Asked, shmem::kMaxNodes> asked_;
  std::string said_;
  bool managed_ = false;
};

} // namespace weir::cluster
