// What "pgweir init" decides from its findings, and the texts that it writes and prints. Pure.
#pragma once

#include <string>
#include <vector>

namespace weir::tools {

struct InitNode {
  std::string host;
  int port = 0;
  std::string application_name;
  bool verified = false;    // otherwise its lines are commented out
  std::string problem = {}; // why a standby that the user named is not verified
  std::string site = {};
};

// What the cluster already has, usually from the installation of another proxy.
struct ExistingObjects {
  bool monitor_role = false;     // pgweir
  bool lookup_role = false;      // pgweir_auth
  bool lookup_function = false;  // in the database that init uses
  bool superuser_lookup = false; // a superuser owns that function
  bool rejoin_role = false;      // pgweir_rejoin
};

// What the role that runs init may do.
struct InitPrivileges {
  bool create_roles = false;
  bool set_verifiers = false; // the server accepts a SCRAM verifier as a new password
  bool grant_monitor = false;
  bool grant_promotion = false;
  bool read_passwords = false; // in pg_authid
  bool create_schema = false;
  bool grant_rejoin = false; // replication, and the functions that pg_rewind calls
};

// The values of the server_tls parameters. Empty: not written.
struct InitTls {
  std::string sslmode;
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
};

// Proxies that share a VIP.
struct InitMembers {
  std::vector<std::string> hosts; // empty: there is one proxy
  std::string vip;
  std::string authkey;
};

// The values of the patroni parameters. Empty: not written.
struct InitPatroni {
  std::vector<std::string> urls; // empty: its API is not used
  std::string user;
  std::string password;
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
};

// Beside the configuration: the members' certificate and key, and the CA for their clients.
inline constexpr const char* kCertificateFile = "pgweir.crt";
inline constexpr const char* kKeyFile = "pgweir.key";
inline constexpr const char* kClientCaFile = "pgweir-ca.crt";
inline constexpr const char* kClientCaSeedFile = "pgweir-ca.seed"; // its key is derived from this

struct InitPlan {
  InitMembers members;
  std::vector<InitNode> nodes; // the primary first
  ExistingObjects existing;
  InitPrivileges privileges;
  InitTls tls;
  std::string user; // who runs init
  std::string database;
  int server_version = 0;
  bool public_may_connect = true; // to `database`
  bool has_wal_positions = true;
  bool asks_for_password = true; // the primary did, of `user`
  bool wants_promotion = false;
  std::string causal_reads{}; // see InitOptions
  std::string site{};
  bool has_patroni = false;
  InitPatroni patroni{};
  bool haproxy_ports = false;
  std::string synchronous_list; // the primary's synchronous_standby_names
  bool packaged = false;        // use the directories of the systemd unit

  bool has_members() const { return !members.hosts.empty(); }
  // Members need the same node numbers, so they cannot take the nodes from Patroni.
  bool lists_nodes() const { return patroni.urls.empty() || has_members(); }
  // The role pgweir checks the servers. Otherwise `user` does.
  bool has_monitor_role() const;
  // Clients' passwords are looked up with auth_query. Otherwise they are forwarded to the server.
  bool has_lookup() const;
  bool creates_monitor_role() const { return has_monitor_role() && !existing.monitor_role; }
  bool creates_lookup_role() const { return has_lookup() && !existing.lookup_role; }
  bool promotes() const;
  // A list that requires several standbys promises more than synchronous_mode, and stays.
  bool manages_standbys() const;
  // Only a primary that pgweir has replaced needs "pgweir rejoin".
  bool prepares_rejoin() const {
    return promotes() && privileges.create_roles && privileges.grant_rejoin;
  }
  bool creates_rejoin_role() const { return prepares_rejoin() && !existing.rejoin_role; }
};

// One value for each role that init may create.
struct RoleSecrets {
  std::string monitor;
  std::string lookup;
  std::string rejoin;
};

std::string init_config(const InitPlan& plan);

// One transaction that creates what does not exist. It never changes an existing role's password.
// The secrets should be SCRAM verifiers, so that no password reaches the server's log.
std::string init_sql(const InitPlan& plan, const RoleSecrets& secrets);

// The statements that let `role`, a plain identifier, promote standbys.
std::string promotion_sql(int server_version, std::string_view role);

// One paragraph for each way in which the plan differs from that for a superuser.
std::vector<std::string> init_notes(const InitPlan& plan);

} // namespace weir::tools
