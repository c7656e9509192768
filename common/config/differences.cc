#include "common/config/differences.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/wrap_text.h"
#include "common/config/effective.h"
#include "common/config/foreign_files.h"
#include "common/config/parameter.h"
#include "common/config/topology.h"

namespace weir::config {
namespace {

constexpr std::string_view kIndent = "    "; // a number takes its place in the first line
constexpr std::size_t kWidth = 76;

class DifferenceList {
public:
  explicit DifferenceList(const Config& config) : config_(config) {}

  void add(std::string text, std::string restoring_line = {}) {
    list_.push_back({std::move(text), std::move(restoring_line)});
  }
  // A difference that comes from the default of `parameter`.
  void add_default(const std::string& parameter, std::string_view restoring_value,
                   std::string text) {
    if (!config_.sources.contains(parameter))
      add(std::move(text), fmt::format("{} = {}", parameter, restoring_value));
  }
  std::vector<Difference> take() { return std::move(list_); }

private:
  const Config& config_;
  std::vector<Difference> list_;
};

bool any_node_has_zero(const Config& config, std::int64_t BackendConfig::*setting) {
  return std::ranges::any_of(config.backends, [setting](const BackendConfig& node) {
    return node.is_configured() && node.*setting == 0;
  });
}

bool balances(const Config& config) {
  return config.load_balance_mode && config.backend_clustering_mode != "raw" &&
         configured_nodes(config) > 1;
}

void add_listeners(const Config& config, DifferenceList& list) {
  const std::int32_t pool = smallest_pool(config);
  if (!lends_connections(config) || pool == kNoLimit) return;
  list.add_default(
      "shared_listen", "on",
      fmt::format("In transaction pooling, a client that runs LISTEN keeps its server connection. "
                  "The smallest pool has {}, so that many listeners make its other clients wait.",
                  pool));
}

// These can lose data or give a wrong result.
void add_pgpool_hazards(const Config& config, DifferenceList& list) {
  const bool has_half_votes = config.enable_consensus_with_half_votes;
  if (is_pair(config) && has_half_votes && config.wd_fence_command.empty())
    list.add(
        "A member that has lost the other one promotes no standby, and has the virtual IP only "
        "while it reaches the primary. With enable_consensus_with_half_votes, Pgpool-II fails "
        "over alone. Add a witness, or set wd_fence_command.");
}

void add_unknown_code(DifferenceList& list, std::string_view consequence) {
  list.add_default("session_safe_function_list", "'my_report'  # put your functions here",
                   fmt::format("After a function that runs dynamic SQL or is in another language, "
                               "{} The log names such functions. List those that leave no state "
                               "in the session.",
                               consequence));
}

void add_pgpool_failover(const Config& config, DifferenceList& list) {
  if (has_failover_command(config) || !config.failback_command.empty())
    list.add_default("failover_command_timeout", "0",
                     fmt::format("A failover or failback command is killed after {} s. Pgpool-II "
                                 "waits for it without a limit.",
                                 config.failover_command_timeout));
  if (!config.follow_primary_command.empty())
    list.add_default("follow_primary_command_timeout", "0",
                     fmt::format("follow_primary_command is killed after {} s. Pgpool-II waits for "
                                 "it without a limit.",
                                 config.follow_primary_command_timeout));
  if (has_failover_command(config) && config.failover_on_backend_error)
    list.add("A lost connection starts a health check, and the failover waits for its retries and "
             "for promote_delay. Pgpool-II fails over at once.");
  if (any_node_has_zero(config, &BackendConfig::health_check_period))
    list.add("pgweir checks every server's health, although health_check_period is 0. Raise "
             "health_check_max_retries if short outages must not count.");
  if (any_node_has_zero(config, &BackendConfig::health_check_timeout))
    list.add("health_check_timeout = 0 means 20 s. In Pgpool-II it means no limit.",
             "health_check_timeout = '1d'");
}

void add_pgpool_watchdog(const Config& config, DifferenceList& list) {
  if (!config.use_watchdog) return;
  list.add(
      "The watchdog uses etcd, and cannot join members that run Pgpool-II. Replace all members "
      "together, or two of them can hold the virtual IP.");
  list.add_default("wd_heartbeat_deadtime", "30",
                   "A silent member loses the virtual IP after 3 s. Pgpool-II waits 30 s.");
  if (!config.wd_de_escalation_command.empty())
    list.add("wd_de_escalation_command runs after if_down_cmd. Pgpool-II runs it before.");
}

void add_pgpool_clients(const Config& config, DifferenceList& list) {
  const bool has_total_limit = config.sources.contains("max_client_conn") ||
                               config.sources.contains("max_db_connections") ||
                               config.sources.contains("connection_budget");
  if (!has_total_limit)
    list.add_default(
        "default_pool_size", std::to_string(config.num_init_children),
        fmt::format("num_init_children starts {0} processes that each serve many clients, so a "
                    "server can have more than {0} sessions at once. In Pgpool-II, further clients "
                    "wait. The line below applies that limit to each database and user.",
                    config.num_init_children));
  add_listeners(config, list);
  if (!config.ssl)
    list.add_default(
        "server_tls_sslmode", "disable",
        "pgweir uses TLS to a server that offers it. Pgpool-II does so only with ssl = on.");
  list.add_default("query_wait_timeout", "0",
                   fmt::format("A client that waits for a server connection gets an error after {} "
                               "s. In Pgpool-II it waits without a limit.",
                               config.query_wait_timeout));
}

void add_pgpool_tools(const Config& config, DifferenceList& list) {
  if (!config.pcp_listen_addresses.empty() || !config.pcp_socket_dir.empty())
    list.add_default(
        "pcp_compat_version", "4.7  # put the version of your programs here",
        "PCP replies have the format of Pgpool-II 4.3, so pcp_node_info of 4.4 or "
        "later prints wrong values. With the pcp_* programs of 4.3 or of pgweir, set 4.3.");
  list.add_default("exact_show_columns", "on",
                   "SHOW POOL_NODES and related commands have more columns, which breaks tools "
                   "that count them.");
}

void add_pgpool_reads(const Config& config, DifferenceList& list) {
  if (configured_nodes(config) > 1 && !config.auto_failback)
    list.add("A failed standby is used again once it follows the primary. In Pgpool-II it stays "
             "down until it is attached. Detach a node to keep it unused.");
  if (caches_results(config))
    list.add_default(
        "memqcache_max_staleness", "0",
        "On a busy primary, a cached result lasts one second, so that it cannot miss "
        "a direct write for longer. Pgpool-II keeps it, and does not see such writes.");
  if (!balances(config)) return;
  list.add_default(
      "causal_reads", "off",
      "A read sees every earlier commit, so it waits for a standby that lags or runs on "
      "the primary, and it waits during a failover. Pgpool-II returns older data.");
  list.add_default("load_balance_repeatable_read", "on",
                   "Transactions at REPEATABLE READ run on the primary. Pgpool-II balances their "
                   "reads; the line below does so for those that are READ ONLY.");
  list.add_default("load_balance_algorithm", "weighted",
                   "A session can move to another node between transactions, for example away from "
                   "a slow one. Pgpool-II chooses only by weight.");
}

void add_pgpool(const Config& config, DifferenceList& list) {
  add_pgpool_hazards(config, list);
  add_pgpool_failover(config, list);
  add_pgpool_watchdog(config, list);
  if (balances(config))
    add_unknown_code(list,
                     "the session's reads stay on the primary. Pgpool-II keeps balancing them.");
  add_pgpool_clients(config, list);
  add_pgpool_tools(config, list);
  add_pgpool_reads(config, list);
  if (config.recovery_timeout == 0 && !config.recovery_1st_stage_command.empty())
    list.add("With recovery_timeout = 0, online recovery does not wait for the new standby. "
             "Pgpool-II still tries for 12 s.",
             "recovery_timeout = 12");
  list.add_default("connection_max_age", "0",
                   "An unused server connection is closed once it is an hour old. Pgpool-II keeps "
                   "it.");
}

void add_pgbouncer(const Config& config, DifferenceList& list) {
  add_listeners(config, list);
  if (lends_connections(config))
    list.add("In transaction pooling, a client with a temporary table or a session-level advisory "
             "lock keeps its server connection. PgBouncer leaves them to the next client. Allow "
             "for such clients in the pool size.");
  if (lends_connections(config))
    add_unknown_code(list, "the client keeps its server connection until another one needs it, and "
                           "it is then reset or closed. PgBouncer passes it on as it is.");
  list.add("SHOW has the columns of PgBouncer 1.25. Those that an earlier release lacks stand "
           "between the others, so a script must read columns by name.");
  if (config.client_idle_limit > 0)
    list.add("client_idle_timeout also disconnects an idle client that has a server connection, as "
             "in session pooling or in a transaction. PgBouncer spares it.",
             "client_idle_timeout = 0");
  list.add_default("server_login_wait", "0",
                   "While a server is down, new clients wait for it. In PgBouncer they fail at "
                   "once.");
  list.add_default(
      "login_cache_ttl", "1d",
      "A client's login is checked with the server every 10 s, on a connection outside "
      "the pool. PgBouncer accepts a login while the pool has a connection.");
  list.add_default("address_check_period", "0",
                   "If a host is behind a load balancer or NAT, pgweir logs in to it every 2 s to "
                   "notice a change of server. PgBouncer keeps the old connections.");
  if (config.num_init_children > 1)
    list.add_default("num_init_children", "1",
                     fmt::format("pgweir runs {} processes that share the port and all limits. "
                                 "PgBouncer is one process.",
                                 config.num_init_children));
}

// Without a `dialect` line, a renamed pgpool.conf counts as pgweir's own file.
std::string dialect_hint(const Config& config) {
  const auto suggests_pgpool = [&config](const Parameter& parameter) {
    const bool is_typical =
        parameter.effect == Effect::Retired || parameter.name == "backend_clustering_mode";
    const auto source = config.sources.find(std::string(parameter.name));
    return is_typical && source != config.sources.end() && source->second.starts_with(config.file);
  };
  if (config.stated_dialect || std::ranges::none_of(parameters(), suggests_pgpool)) return {};
  return fmt::format(
      "{}: {}\n{}", config.file, kPgpoolDialectHint,
      wrap_text("Without it, a read that begins with a comment can run on a standby, "
                "and connect_timeout also limits logins. The line \"dialect = "
                "pgweir\" removes this hint.",
                kIndent, kWidth));
}

} // namespace

std::vector<Difference> find_differences(const Config& config) {
  DifferenceList list(config);
  if (is_pgpool_file(config)) add_pgpool(config, list);
  if (config.dialect == Dialect::PgBouncer) add_pgbouncer(config, list);
  return list.take();
}

bool loads_as_pgpool_file(const LoadRequest& request, const ReadFile& read) {
  // A line of the file's own comes later, and wins.
  const auto with_line = [&](const std::string& path) {
    Result<std::string> text = read(path);
    if (text && path == request.path) text->insert(0, "dialect = pgpool\n");
    return text;
  };
  return load_with(request, with_line).config != nullptr;
}

std::string differences_report(const Config& config) {
  if (!is_foreign_file(config)) return dialect_hint(config);
  const std::vector<Difference> differences = find_differences(config);
  if (differences.empty()) return {};
  const std::string_view rival = is_pgpool_file(config) ? "Pgpool-II" : "PgBouncer";
  std::string report =
      fmt::format("{}: differences from {}, the most dangerous first:\n", config.file, rival);
  int number = 0;
  for (const auto& [text, line] : differences) {
    report += fmt::format("\n{:2}. {}", ++number,
                          wrap_text(text, kIndent, kWidth).substr(kIndent.size()));
    report += line.empty() ? "    No setting changes this.\n"
                           : fmt::format("    Closest to {}: {}\n", rival, line);
  }
  return report;
}

} // namespace weir::config
