// The texts that "pgweir init" writes and prints. Pure.
#pragma once

#include <string>
#include <vector>

namespace weir::parent {

struct InitNode {
  std::string host;
  int port = 0;
  std::string application_name;
  bool verified = false; // otherwise its lines are commented out
};

// What the cluster already has, usually from the installation of another proxy.
struct ExistingObjects {
  bool monitor_role = false;    // pgweir
  bool lookup_role = false;     // pgweir_auth
  bool lookup_function = false; // in the database that init uses
};

struct InitPlan {
  std::vector<InitNode> nodes; // the primary first
  ExistingObjects existing;
  std::string database;
  std::string sslmode; // empty: the primary's connection had no TLS
  std::string ca_file;
  int server_version = 0;
  unsigned children = 2;
  bool auto_promote = false;
  bool packaged = false; // use the directories of the systemd unit
};

std::string init_config(const InitPlan& plan);
// One transaction that creates what does not exist. It never changes an existing role's password.
// The arguments are SCRAM verifiers, so that no password reaches the server's log.
std::string init_sql(const InitPlan& plan, std::string_view monitor_verifier,
                     std::string_view auth_verifier);

} // namespace weir::parent
