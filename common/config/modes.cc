#include "common/config/modes.h"
#include "common/config/topology.h"

#include <algorithm>
#include <initializer_list>

namespace weir::config {
namespace {

// `words` are in the order of the enum. Any other text gives its first value.
template <typename Enum>
Enum enum_of(std::string_view text, std::initializer_list<std::string_view> words) {
  const auto* word = std::ranges::find(words, text);
  return static_cast<Enum>(word != words.end() ? word - words.begin() : 0);
}

} // namespace

Modes modes_of(const Config& config) {
  const bool ini = config.dialect == Dialect::PgBouncer;
  const auto above_notice = {"warning", "error", "fatal", "panic"};
  return {.auth_type =
              enum_of<AuthType>(config.auth_type, {"", "any", "trust", "plain", "md5",
                                                   "scram-sha-256", "cert", "hba", "ldap", "pam"}),
          .clustering =
              enum_of<Clustering>(config.backend_clustering_mode,
                                  {"streaming_replication", "logical_replication", "raw"}),
          .default_pool_mode = parse_enum<PoolMode>(config.pool_mode).value_or(PoolMode::Session),
          .causal_reads = parse_enum<CausalMode>(config.causal_reads).value_or(CausalMode::Strict),
          .transaction_routing = parse_enum<TransactionRouting>(config.transaction_routing)
                                     .value_or(TransactionRouting::Split),
          .backend_messages =
              enum_of<MessageLog>(config.log_backend_messages, {"none", "terse", "verbose"}),
          .client_gets_notices = std::ranges::count(above_notice, config.client_min_messages) == 0,
          .synchronous_commits = config.synchronous_mode != "off",
          .discovers_nodes = wants_discovery(config),
          .pgbouncer = {.error_texts = config.error_compatibility == "pgbouncer",
                        .log_texts = config.log_format == "pgbouncer",
                        .limits_stats_users = ini,
                        .counts_only_tracked_statements = ini,
                        .query_timeout_ends_logins = ini,
                        .first_logins_outlast_outage = ini && config.server_login_wait < 0,
                        .serial_ids = ini,
                        .forwards_passwords = ini,
                        .lists_users_without_clients = ini,
                        .reports_pooler_parameters = ini}};
}

bool listens_while_draining(const Config& config) {
  return config.shutdown_drain_time > 0 && !config.peer_host.empty() && !config.so_reuseport;
}

} // namespace weir::config
