// The enum parameters and the dialect of a configuration, as types. Pure.
#pragma once

#include <cstdint>

#include "common/config/config.h"

namespace weir::config {

enum class AuthType : std::uint8_t { Unset, Any, Trust, Plain, Md5, Scram, Cert, Hba, Ldap, Pam };
enum class Clustering : std::uint8_t { Streaming, Logical, Raw };
enum class MessageLog : std::uint8_t { None, Terse, Verbose };

// Where pgweir imitates PgBouncer. The differences that depend on a pool are in Route.
struct Compatibility {
  bool error_texts = false; // error_compatibility
  bool log_texts = false;   // log_format
  // The others come with a pgbouncer.ini.
  bool limits_stats_users = false; // max_user_client_connections applies on the console
  bool counts_only_tracked_statements = false;
  bool query_timeout_ends_logins = false;
  bool first_logins_outlast_outage = false; // unless server_login_wait is set
  bool serial_ids = false;                  // in SHOW CLIENTS and SHOW SERVERS
  bool forwards_passwords = false; // after LDAP or PAM, whatever auth_file has for the user
  bool lists_users_without_clients = false;
  bool reports_pooler_parameters = false; // pgbouncer.version and others, at login
};

struct Modes {
  AuthType auth_type = AuthType::Unset;
  Clustering clustering = Clustering::Streaming;
  PoolMode default_pool_mode = PoolMode::Session;
  CausalMode causal_reads = CausalMode::Strict;
  TransactionRouting transaction_routing = TransactionRouting::Split;
  MessageLog backend_messages = MessageLog::None;
  bool client_gets_notices = true;
  bool synchronous_commits = false; // synchronous_mode is on or strict
  bool discovers_nodes = false;
  Compatibility pgbouncer;
};

Modes modes_of(const Config& config);

// The TCP port stays open during a gradual drain, for the cancel requests that replicas forward.
bool listens_while_draining(const Config& config);

} // namespace weir::config
