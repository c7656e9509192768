#include "common/admin/console_show.h"

#include <set>

#include "common/admin/console_tables.h"
#include "common/admin/show_version.h"
#include "common/admin/statement_advice.h"
#include "common/base/utf8.h"
#include "common/config/pgbouncer.h"

namespace weir::admin {
namespace {

std::vector<Column> config_columns() {
  return {{"key"}, {"value"}, {"default"}, {"changeable"}, {"unit"}, {"source"}};
}

Row config_row(const config::Config& config, const config::Parameter& parameter,
               std::string_view name, std::string value, std::string default_value) {
  const auto source = config.sources.find(std::string(parameter.name));
  const bool choices = parameter.kind == config::Kind::ENUM || parameter.kind == config::Kind::LIST;
  return {std::string(name),
          std::move(value),
          std::move(default_value),
          parameter.context == config::Context::Startup ? "no" : "yes",
          choices ? "" : std::string(parameter.unit),
          source != config.sources.end() ? source->second : "default"};
}

// With a pgbouncer.ini, PgBouncer's parameters come first, under its names and in its notation.
Rowset show_config(const config::Config& config) {
  const bool ini = config.dialect == config::Dialect::PgBouncer;
  Rowset out = ini ? show_pgbouncer_config(config) : Rowset{config_columns(), {}};
  const config::Config defaults = config::default_config(config.dialect);
  std::set<const config::Parameter*> shown;
  for (const Row& row : out.rows) shown.insert(config::find_parameter(*row.front()));
  for (const config::Parameter& parameter : config::parameters()) {
    if (shown.contains(&parameter)) continue;
    out.rows.push_back(config_row(
        config, parameter, parameter.name, config::show_parameter(config, parameter),
        ini ? config::show_parameter(defaults, parameter) : std::string(parameter.default_text)));
  }
  return out;
}

std::vector<Column> state_columns() {
  return {{"key"}, {"value"}};
}

Rowset show_state(const shmem::PoolerState* state) {
  const bool paused = state != nullptr && state->paused({});
  const bool suspended = state != nullptr && state->suspended;
  const auto word = [](bool yes) { return yes ? "yes" : "no"; };
  return {state_columns(),
          {Row{"active", word(!paused && !suspended)}, Row{"paused", word(paused)},
           Row{"suspended", word(suspended)}}};
}

Rowset show_warnings(const shmem::Warnings* warnings) {
  Rowset out{{{"level"}, {"code"}, {"message"}}, {}};
  for (std::size_t i = 0; warnings != nullptr && i < warnings->size(); ++i) {
    const shmem::WarningKind& kind = shmem::kWarningKinds.at(i);
    if (const std::string_view text = warnings->at(i).view(); !text.empty())
      out.rows.push_back(
          Row{kind.critical ? "critical" : "warning", std::string(kind.code), valid_utf8(text)});
  }
  return out;
}

} // namespace

Rowset show_pgbouncer_config(const config::Config& config) {
  Rowset out{config_columns(), {}};
  const config::Config defaults = config::default_config(config::Dialect::PgBouncer);
  for (const std::string_view name : config::pgbouncer_names()) {
    out.rows.push_back(config_row(config, *config::find_parameter(name), name,
                                  config::show_as_pgbouncer(config, name),
                                  config::show_as_pgbouncer(defaults, name)));
    if (name == "server_connect_timeout") out.rows.back()[4] = "s";
  }
  return out;
}

std::vector<Column> console_columns(ConsoleShow show) {
  switch (show) {
  case ConsoleShow::Clients:
  case ConsoleShow::Servers: return sockets_columns();
  case ConsoleShow::Pools: return console_pools_columns();
  case ConsoleShow::Databases: return databases_columns();
  case ConsoleShow::Users: return users_columns();
  case ConsoleShow::Lists: return lists_columns();
  case ConsoleShow::Leases: return leases_columns();
  case ConsoleShow::Limits: return limits_columns();
  case ConsoleShow::Stats: return stats_columns(StatsPart::Both);
  case ConsoleShow::StatsTotals: return stats_columns(StatsPart::Totals);
  case ConsoleShow::StatsAverages: return stats_columns(StatsPart::Averages);
  case ConsoleShow::Totals: return totals_columns();
  case ConsoleShow::ClientState: return client_state_columns();
  case ConsoleShow::Statements: return statements_columns();
  case ConsoleShow::Advice: return advice_columns();
  case ConsoleShow::Activity: return activity_columns();
  case ConsoleShow::StatementLimits: return statement_limits_columns();
  case ConsoleShow::Pins: return pins_columns();
  case ConsoleShow::Sockets:
  case ConsoleShow::ActiveSockets: return all_sockets_columns();
  case ConsoleShow::Budget: return budget_columns();
  case ConsoleShow::Tenants: return tenants_columns();
  case ConsoleShow::Fds: return fds_columns();
  case ConsoleShow::Peers: return show_peers({}).columns;
  case ConsoleShow::PeerPools: return show_peer_pools({}).columns;
  case ConsoleShow::DnsHosts: return show_dns_hosts({}).columns;
  case ConsoleShow::DnsZones: return show_dns_zones().columns;
  case ConsoleShow::Mem: return show_mem({}).columns;
  case ConsoleShow::Config: return config_columns();
  case ConsoleShow::State: return state_columns();
  case ConsoleShow::Warnings: return show_warnings(nullptr).columns;
  case ConsoleShow::Version: return {{"version"}};
  case ConsoleShow::Help: break;
  }
  return {};
}

Rowset console_rows(ConsoleShow show, const ConsoleView& view) {
  switch (show) {
  case ConsoleShow::Clients: return show_sockets(view.census.clients, true);
  case ConsoleShow::Servers: return show_sockets(view.census.servers, false);
  case ConsoleShow::Pools: return show_console_pools(view);
  case ConsoleShow::Databases: return show_databases(view);
  case ConsoleShow::Users: return show_users(view);
  case ConsoleShow::Lists: return show_lists(view);
  case ConsoleShow::Leases: return show_leases(view);
  case ConsoleShow::Limits: return show_limits(view);
  case ConsoleShow::Stats: return show_stats(view, StatsPart::Both);
  case ConsoleShow::StatsTotals: return show_stats(view, StatsPart::Totals);
  case ConsoleShow::StatsAverages: return show_stats(view, StatsPart::Averages);
  case ConsoleShow::Totals: return show_totals(view);
  case ConsoleShow::ClientState: return show_client_state(view);
  case ConsoleShow::Statements: return show_statements(view.statements);
  case ConsoleShow::Advice: return show_advice(view.statements);
  case ConsoleShow::Activity: return show_activity(view);
  case ConsoleShow::StatementLimits: return show_statement_limits(view);
  case ConsoleShow::Pins: return show_pins(view);
  case ConsoleShow::Sockets: return show_all_sockets(view.census, false);
  case ConsoleShow::ActiveSockets: return show_all_sockets(view.census, true);
  case ConsoleShow::Budget: return show_budget(view);
  case ConsoleShow::Tenants: return show_tenants(view);
  case ConsoleShow::Fds: return show_fds(view.census);
  case ConsoleShow::Peers: return show_peers(*view.config);
  case ConsoleShow::PeerPools: return show_peer_pools(view);
  case ConsoleShow::DnsHosts: return show_dns_hosts(view.census);
  case ConsoleShow::DnsZones: return show_dns_zones();
  case ConsoleShow::Mem: return show_mem(view.census);
  case ConsoleShow::Config: return show_config(*view.config);
  case ConsoleShow::State: return show_state(view.pooler);
  case ConsoleShow::Warnings: return show_warnings(view.warnings.get());
  case ConsoleShow::Version:
    return {{{"version"}}, {Row{std::string(program_version(*view.config))}}};
  case ConsoleShow::Help: break;
  }
  return {};
}

} // namespace weir::admin
