#include "child/console/console.h"

#include <bit>
#include <charconv>

#include "child/admin/exact_show.h"
#include "child/admin/show_cache.h"
#include "child/admin/show_slots.h"
#include "child/protocol/batch.h"
#include "common/admin/process_facts.h"
#include "common/admin/show_backend_stats.h"
#include "common/admin/show_failover.h"
#include "common/admin/show_health_checks.h"
#include "common/admin/show_nodes.h"
#include "common/admin/show_pools.h"
#include "common/admin/show_status.h"
#include "common/admin/show_version.h"
#include "common/admin/show_watchdog.h"
#include "common/base/byte_reader.h"
#include "common/base/byte_writer.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/sensitive.h"
#include "common/ledger/ledger.h"
#include "common/ledger/listener_budget.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "lb/target.h"

namespace weir::child {
namespace {

std::string_view hindrance(const shmem::ReplicationDelay& delay, const lb::DelayLimit& limit,
                           Monotonic now) {
  switch (lb::judge_delay(delay, limit, monotonic_milliseconds(now))) {
  case lb::DelayVerdict::Within: return {};
  case lb::DelayVerdict::Over: return "no reads: replication lag exceeds the delay threshold";
  case lb::DelayVerdict::Unknown: return "no reads: replication lag is unknown";
  }
  return {};
}

std::vector<admin::NodeFacts> node_facts(const ConsoleServices& services) {
  shmem::Mapping& mapping = *services.runtime.context().mapping;
  std::vector<admin::NodeFacts> facts(static_cast<std::size_t>(services.cluster.nodes().count));
  for (std::size_t id = 0; id < facts.size(); ++id) {
    mapping.observations().read(static_cast<int>(id), facts[id].observation);
    facts[id].selects = mapping.totals(static_cast<int>(id)).of(shmem::StatementClass::Select);
    mapping.observations().delays.read(static_cast<int>(id), facts[id].delay);
    const shmem::Observation& seen = facts[id].observation;
    const bool primary = static_cast<int>(id) == services.cluster.nodes().primary;
    facts[id].connections = services.runtime.context().ledger->leased_on(static_cast<int>(id));
    if (seen.max_connections > 0) {
      facts[id].connection_limit = ledger::node_budget(
          services.runtime.config(), seen, primary, services.runtime.context().ledger->listeners());
    }
    const bool standby = seen.in_recovery == 1 && !primary;
    if (standby)
      facts[id].hindrance =
          hindrance(services.cluster.delays()[id], services.runtime.policy().delay_limit(),
                    services.runtime.loop().now());
    // Only routing uses a measurement from before an outage.
    if (services.cluster.nodes().primary < 0) facts[id].delay = {};
  }
  return facts;
}

std::vector<shmem::NodeTotals> node_totals(const ConsoleServices& services) {
  std::vector<shmem::NodeTotals> totals;
  for (int id = 0; id < services.cluster.nodes().count; ++id)
    totals.push_back(services.runtime.context().mapping->totals(id));
  return totals;
}

std::int64_t client_limit(const config::Config& config) {
  if (config.max_client_conn == 0) return config::kNoLimit;
  return config.max_client_conn - config.reserved_connections;
}

// Where the server's limit is unknown, Pgpool-II's own formula applies.
std::vector<std::int32_t> node_limits(const ConsoleServices& services) {
  constexpr std::int64_t kPgpoolMaxPool = 4;
  const config::Config& config = services.runtime.config();
  const auto fallback = static_cast<std::int32_t>(std::min<std::int64_t>(
      config.num_init_children * (config.max_pool > 0 ? config.max_pool : kPgpoolMaxPool),
      config::kNoLimit));
  std::vector<std::int32_t> limits;
  for (const admin::NodeFacts& node : node_facts(services)) {
    const bool unused =
        services.cluster.nodes().nodes[limits.size()].status == shmem::NodeStatus::Unused;
    limits.push_back(unused ? 0 : node.connection_limit >= 0 ? node.connection_limit : fallback);
  }
  return limits;
}

// `by_node` has a row for each node number. A number that discovery has freed gets none.
admin::Rowset without_freed_nodes(const ConsoleServices& services, admin::Rowset by_node) {
  if (!services.runtime.modes().discovers_nodes) return by_node;
  for (std::size_t id = by_node.rows.size(); id-- > 0;) {
    if (services.cluster.nodes().nodes.at(id).status == shmem::NodeStatus::Unused)
      by_node.rows.erase(by_node.rows.begin() + static_cast<std::ptrdiff_t>(id));
  }
  return by_node;
}

admin::Rowset pool_rows(const ConsoleServices& services, admin::ShowCommand command,
                        admin::ShowForm form, int load_balance_node, bool administrator) {
  const bool streaming = services.runtime.modes().clustering == config::Clustering::Streaming;
  shmem::Mapping& mapping = *services.runtime.context().mapping;
  const shmem::NodeView& nodes = services.cluster.nodes();
  const auto processes = [&] { return admin::process_facts(mapping); };
  switch (command) {
  case admin::ShowCommand::Nodes:
    return without_freed_nodes(
        services, admin::show_nodes(nodes, node_facts(services), load_balance_node, streaming,
                                    services.runtime.policy().delay_limit().by_time()
                                        ? admin::DelayUnit::Time
                                        : admin::DelayUnit::Bytes));
  case admin::ShowCommand::BackendStats:
    return without_freed_nodes(services,
                               admin::show_backend_stats(nodes, node_totals(services), streaming));
  case admin::ShowCommand::HealthCheckStats:
    return without_freed_nodes(
        services, admin::show_health_checks(nodes, mapping.observations().checks.first(nodes.count),
                                            streaming));
  case admin::ShowCommand::RouteStats:
    return admin::show_route_stats(nodes, node_totals(services), streaming);
  case admin::ShowCommand::Processes:
    return form == admin::ShowForm::Exact
               ? admin::show_client_slots(processes(), client_limit(services.runtime.config()))
               : admin::show_processes(processes());
  case admin::ShowCommand::Pools:
    return form == admin::ShowForm::Exact
               ? admin::show_server_slots(processes(), node_limits(services))
               : admin::show_pools(processes());
  case admin::ShowCommand::Status: {
    const config::Config& config = services.runtime.config();
    return admin::show_status(
        admin::status_items(administrator ? config : config::without_sensitive_values(config),
                            nodes, mapping.observations().delays.first(nodes.count)));
  }
  case admin::ShowCommand::Version: return admin::show_version();
  case admin::ShowCommand::Watchdog:
    return admin::show_watchdog(services.runtime.config(), mapping.watchdog().watchdog.get());
  case admin::ShowCommand::Failover: return admin::show_failover(mapping.status().failover.get());
  case admin::ShowCommand::Cache:
    return admin::show_cache(services.runtime.config(), mapping.cache_totals());
  }
  return {};
}

std::vector<admin::Column> pool_columns(admin::ShowCommand command) {
  // No result has columns that depend on its rows, so an empty installation shows them all.
  static const config::Config kConfig{};
  static const shmem::NodeView kNodes{};
  switch (command) {
  case admin::ShowCommand::Nodes: return admin::show_nodes(kNodes, {}, -1, true).columns;
  case admin::ShowCommand::Processes: return admin::show_processes({}).columns;
  case admin::ShowCommand::Pools: return admin::show_pools({}).columns;
  case admin::ShowCommand::Status: return admin::show_status({}).columns;
  case admin::ShowCommand::BackendStats: return admin::show_backend_stats(kNodes, {}, true).columns;
  case admin::ShowCommand::HealthCheckStats:
    return admin::show_health_checks(kNodes, {}, true).columns;
  case admin::ShowCommand::RouteStats: return admin::show_route_stats(kNodes, {}, true).columns;
  case admin::ShowCommand::Version: return admin::show_version().columns;
  case admin::ShowCommand::Watchdog: return admin::show_watchdog(kConfig, {}).columns;
  case admin::ShowCommand::Failover: return admin::show_failover({}).columns;
  case admin::ShowCommand::Cache: return admin::show_cache(kConfig, {}).columns;
  }
  return {};
}

std::unexpected<Error> not_yet(std::string_view name) {
  return fail(make_error(sqlstate::kFeatureNotSupported,
                         "SHOW " + std::string(name) + " is not supported"));
}

std::int16_t format_of(const std::vector<std::int16_t>& formats, std::size_t column) {
  if (formats.empty()) return 0;
  return formats.size() == 1       ? formats[0]
         : column < formats.size() ? formats[column]
                                   : std::int16_t{0};
}

// A whole number of 0 or more: count of digits to the base 10,000, weight of the first, sign,
// decimals, the digits.
std::string numeric(std::int64_t number) {
  std::vector<std::int16_t> digits;
  for (; number > 0; number /= 10000)
    digits.insert(digits.begin(), static_cast<std::int16_t>(number % 10000));
  std::string out;
  ByteWriter writer(out);
  writer.i16(static_cast<std::int16_t>(digits.size()))
      .i16(static_cast<std::int16_t>(digits.empty() ? 0 : digits.size() - 1))
      .u32(0);
  for (const std::int16_t digit : digits) writer.i16(digit);
  return out;
}

std::string binary(std::string_view text, std::uint32_t type) {
  std::int64_t number = 0;
  if (double real = 0; type == admin::kFloat8) {
    std::from_chars(text.data(), text.data() + text.size(), real);
    number = std::bit_cast<std::int64_t>(real);
  } else {
    std::from_chars(text.data(), text.data() + text.size(), number);
  }
  std::string out;
  ByteWriter writer(out);
  if (type == admin::kNumeric) return numeric(number);
  if (type != admin::kInt4)
    writer.u32(static_cast<std::uint32_t>(static_cast<std::uint64_t>(number) >> 32U));
  writer.u32(static_cast<std::uint32_t>(static_cast<std::uint64_t>(number)));
  return out;
}

// FORMATS: result format codes of a Bind; empty: text.
void encode_columns(std::string& out, const std::vector<admin::Column>& columns,
                    const std::vector<std::int16_t>& formats) {
  // Each column has a format of its own.
  ByteWriter writer(out);
  writer.u8('T');
  const std::size_t start = out.size();
  writer.u32(0).i16(static_cast<std::int16_t>(columns.size()));
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const std::int16_t size = columns[i].type == admin::kInt4                            ? 4
                              : is_one_of(columns[i].type, admin::kInt8, admin::kFloat8) ? 8
                                                                                         : -1;
    writer.cstring(columns[i].name)
        .u32(0)
        .i16(0)
        .u32(columns[i].type)
        .i16(size)
        .i32(-1)
        .i16(format_of(formats, i));
  }
  writer.patch_u32(start, static_cast<std::uint32_t>(out.size() - start));
}

// DataRow messages of COUNT rows from FIRST on.
void encode_rows(std::string& out, const admin::Rowset& rows, std::size_t first, std::size_t count,
                 const std::vector<std::int16_t>& formats) {
  for (std::size_t index = first; index < first + count; ++index) {
    const auto& row = rows.rows[index];
    std::vector<std::string> converted(row.size());
    std::vector<wire::TextValue> values(row.size());
    for (std::size_t i = 0; i < row.size(); ++i) {
      if (!row[i]) continue;
      const std::uint32_t type = rows.columns[i].type;
      const bool as_binary =
          format_of(formats, i) == 1 &&
          is_one_of(type, admin::kInt4, admin::kInt8, admin::kFloat8, admin::kNumeric);
      if (as_binary) converted[i] = binary(*row[i], type);
      values[i] = as_binary ? std::string_view(converted[i]) : std::string_view(*row[i]);
    }
    wire::encode_data_row(out, values);
  }
}

} // namespace

Result<admin::Rowset> run_show(const ConsoleServices& services, std::string_view database,
                               std::string_view name, int load_balance_node, bool administrator) {
  const auto command = admin::show_command(name);
  if (!command) return not_yet(name);
  const admin::ShowForm form = admin::pgpool_form(services.runtime.config(), database);
  admin::Rowset rows = pool_rows(services, *command, form, load_balance_node, administrator);
  return form == admin::ShowForm::Exact ? admin::as_pgpool_result(*command, std::move(rows))
                                        : std::move(rows);
}

Result<std::vector<admin::Column>> describe_show(const config::Config& config,
                                                 std::string_view database, std::string_view name) {
  const auto command = admin::show_command(name);
  if (!command) return not_yet(name);
  if (admin::pgpool_form(config, database) == admin::ShowForm::Extended)
    return pool_columns(*command);
  return admin::as_pgpool_result(*command, {pool_columns(*command), {}}).columns;
}

std::vector<std::int16_t> result_formats(Bytes body) {
  ByteReader reader(body);
  reader.cstring();
  reader.cstring();
  reader.take(std::size_t{reader.u16()} * 2);
  for (std::size_t left = reader.u16(); left > 0 && reader.ok(); --left) {
    const std::int32_t size = reader.i32();
    if (size > 0) reader.take(static_cast<std::size_t>(size));
  }
  std::vector<std::int16_t> formats(reader.u16());
  for (std::int16_t& format : formats) format = reader.i16();
  return reader.ok() ? formats : std::vector<std::int16_t>{};
}

void LocalPortal::set_result(std::string& out, LocalAnswer answer, bool simple) {
  for (const Error& notice : answer.notices) wire::encode_notice(out, notice);
  if (simple && !answer.rows.columns.empty()) encode_columns(out, answer.rows.columns, {});
  constexpr std::size_t kPerValue = 128;
  row_memory_ = answer.rows.rows.size() * answer.rows.columns.size() * kPerValue;
  answer_ = std::move(answer);
}

std::size_t LocalPortal::fetch(std::string& out, std::size_t limit) {
  const std::size_t left = answer_->rows.rows.size() - next_row_;
  const std::size_t count = limit == 0 ? left : std::min(limit, left);
  encode_rows(out, answer_->rows, next_row_, count, formats_);
  next_row_ += count;
  if (count == left) {
    answer_->rows = admin::Rowset();
    next_row_ = row_memory_ = 0;
  }
  return count;
}

void encode_description(std::string& out, const std::vector<admin::Column>& columns,
                        const LocalPortal* portal) {
  if (portal == nullptr) wire::encode_parameter_description(out, {});
  if (columns.empty()) return wire::encode_no_data(out);
  encode_columns(out, columns, portal != nullptr ? portal->formats() : std::vector<std::int16_t>());
}

} // namespace weir::child
