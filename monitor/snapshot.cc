#include "monitor/snapshot.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <numeric>

#include "common/admin/console_names.h"
#include "common/admin/show_failover.h"
#include "common/admin/show_watchdog.h"
#include "common/base/clock.h"
#include "common/base/utf8.h"
#include "common/config/database_route.h"
#include "common/config/discovered.h"
#include "common/config/effective.h"
#include "common/config/tenants.h"
#include "monitor/readiness.h"

namespace weir::monitor {
namespace {

std::string_view node_status(const shmem::Node& node) {
  if (node.detached()) return "detached";
  if (node.admin == shmem::NodeAdmin::Draining || node.drain.waits()) return "draining";
  if (node.drain.active()) return "drained";
  switch (node.status) {
  case shmem::NodeStatus::Up: return "up";
  case shmem::NodeStatus::Suspect: return "suspect";
  case shmem::NodeStatus::Down: return "down";
  default: return "unknown";
  }
}

void add_members(const config::Config& config, const shmem::WatchdogWord& word, Snapshot& out) {
  for (int id = 0; id < std::ssize(config.pgweirs) && id < shmem::kMaxNodes; ++id) {
    const std::string& host = config.pgweirs[static_cast<std::size_t>(id)].hostname;
    const std::string_view state = admin::pgweir_state(word, id).name;
    const bool leader = state == "LEADER";
    if (!host.empty())
      out.members.push_back({id, valid_utf8(host), state,
                             leader || state == "STANDBY" || state == "WITNESS", leader});
  }
  out.quorum =
      word.state == shmem::WatchdogState::Leader || word.state == shmem::WatchdogState::Follower;
  out.holds_vip = word.has_address && !config.delegate_ip.empty();
}

bool refuses_clients(const shmem::WatchdogBoard& board) {
  const std::int64_t until = board.in_touch_until_ms;
  return until != 0 && until < monotonic_milliseconds(monotonic_now()) &&
         board.passage == shmem::Passage::None;
}

void add_pooler_state(const config::Config& config, shmem::Mapping& mapping, Snapshot& out) {
  const auto state = std::make_unique<shmem::PoolerState>();
  if (!mapping.pooler().read(*state)) return;
  out.statement_limits = admin::effective_limits(config, *state);
  std::erase_if(out.statement_limits, [](const auto& limit) { return limit.calls < 0; });
  out.shutting_down = state->shutdown != shmem::PoolerAction::None;
  if (state->all.paused != shmem::PauseCause::None || state->suspended)
    out.paused_databases.emplace_back();
  for (const shmem::DatabaseControl& one : state->databases()) {
    if (one.paused != shmem::PauseCause::None)
      out.paused_databases.push_back(valid_utf8(one.name.view()));
    if (one.disabled) out.disabled_databases.push_back(valid_utf8(one.name.view()));
  }
}

// A writable node that is up without being the primary is another address of the same server.
bool is_second_primary(const shmem::NodeView& view, int id, const shmem::Observation& seen,
                       const shmem::Observation& primary) {
  const shmem::Node& node = view.at(id);
  const bool is_closed = node.fenced() && seen.replication.is_closed_for(primary.replication);
  if (is_closed || node.in_transition) return false;
  const bool is_writable = seen.answer == shmem::Answer::Ok && seen.in_recovery == 0 &&
                           node.role == shmem::NodeRole::Primary;
  return is_writable && view.primary >= 0 && id != view.primary && !node.usable();
}

// Only the comparison with a standby tells the server's setting from that of the check user.
bool shows_read_only_primary(const shmem::NodeView& view, const shmem::Observation& seen,
                             const shmem::Observation& primary) {
  const bool is_comparable = seen.in_recovery == 1 && seen.replication.has_settings();
  return is_comparable && !view.held && primary.replication.is_closed_for(seen.replication);
}

// pgweir creates a missing one itself.
std::string unwritable_work_dir(const config::Config& config) {
  const std::string path = config.resolve_path(config.work_dir);
  const bool is_refused = ::access(path.c_str(), W_OK) != 0 && errno != ENOENT;
  return is_refused && config::has_nodes(config) ? path : "";
}

void add_filling_statements(const shmem::UsageTable& table, std::vector<FillingStatement>& out) {
  constexpr std::int64_t kLifetimeMs = 5000;
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  for (const auto& source : table.fillers) {
    shmem::PoolFiller seen;
    if (!source.read(seen) || seen.seen_at_ms == 0 || now - seen.seen_at_ms > kLifetimeMs) continue;
    FillingStatement next{valid_utf8(seen.database.view()), valid_utf8(seen.user.view()),
                          fmt::format("{:016x}", seen.fingerprint), seen.connections,
                          seen.capacity};
    const auto same = std::ranges::find_if(out, [&](const FillingStatement& one) {
      return one.fingerprint == next.fingerprint && one.database == next.database &&
             one.user == next.user;
    });
    if (same == out.end()) {
      out.push_back(std::move(next));
    } else if (next.connections > same->connections) {
      *same = std::move(next);
    }
  }
}

void add_refused_login(const shmem::ChildRow& child, Snapshot& out) {
  shmem::RefusedLogin seen;
  child.refused_login.read(seen);
  for (const NodeState& node : out.nodes) {
    if (!seen.nodes.test(static_cast<std::size_t>(node.id)) || !node.up() || node.primary) continue;
    RefusedPool& pool =
        out.refused_pools[{valid_utf8(seen.database.view()), valid_utf8(seen.user.view())}];
    pool.nodes.insert(node.id);
    pool.error = seen.error.view();
  }
}

// Pgpool-II's samples for managed services turn both checks off, and name a role that does not
// exist.
bool needs_check_login(const config::Config& config) {
  const bool has_user = !config.sr_check_user.empty() || !config.health_check_user.empty();
  return has_user && (config.sr_check_period > 0 || config.health_check_period > 0);
}

void add_last_check(const config::Config& config, const shmem::Node& node,
                    const shmem::Observation& seen, NodeState& state) {
  state.failed_queries = seen.failed_queries;
  state.tls_failed = seen.tls_failed;
  if (!state.up()) return;
  state.flagged_standby = node.always_primary && seen.is_known_standby();
  state.streams = seen.streams;
  state.knows_receiver = seen.in_recovery == 1 && seen.receiver != shmem::Receiver::Unknown;
  const bool gets_no_reads =
      node.not_following() || node.replay_blocked || node.defaults_differ || node.no_load_balance;
  state.in_use = state.primary || (node.usable() && !gets_no_reads);
  state.streaming_standbys = seen.replication.streaming_standbys;
  const shmem::ReplicationFacts& facts = seen.replication;
  if (seen.in_recovery == 1 && facts.is_delayed()) state.apply_delay_ms = facts.apply_delay_ms;
  // After a restart or a failover, it connects only when it has replayed the WAL that it has.
  if (state.apply_delay_ms > 0) state.not_following = false;
  state.oldest_transaction_ms = facts.oldest_transaction_ms;
  state.replay_paused = facts.replay_paused && facts.can_replay() && !facts.has_recovery_target;
  if (seen.refuses_check_user && needs_check_login(config))
    state.check_login_error = seen.text.view();
}

void add_locks_and_slots(const shmem::Observations& observations, NodeState& state) {
  shmem::LockWaits waits;
  observations.lock_waits.read(state.id, waits);
  if (waits.is_current(monotonic_milliseconds(monotonic_now()))) state.lock_queue = waits.longest;
  shmem::InactiveSlots slots;
  observations.slots.read(state.id, slots);
  for (const auto& [name, bytes] : slots.largest) {
    if (!name.view().empty()) state.inactive_slots.emplace(valid_utf8(name.view()), bytes);
  }
}

// Needs `out.nodes`.
void add_children(const config::Config& config, shmem::Mapping& mapping, Snapshot& out) {
  out.client_capacity = mapping.status().client_capacity;
  std::int64_t all_logged_in = 0; // other connections do not count against max_client_conn
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::ChildRow& row = mapping.child_row(slot);
    const std::int64_t logged_in = std::int64_t{row.clients} - row.unauthenticated;
    all_logged_in += logged_in;
    out.client_state_bytes += mapping.memory_row(slot).client_state;
    if (row.running()) {
      ++out.children;
      if (out.client_capacity > 0 && logged_in >= out.client_capacity) ++out.full_children;
    }
    if (row.pid == 0) continue;
    add_filling_statements(mapping.usage(slot), out.filling_statements);
    add_refused_login(row, out);
  }
  out.at_client_limit = config.max_client_conn > 0 &&
                        all_logged_in >= config.max_client_conn - config.reserved_connections;
  const std::int64_t lacked_at = mapping.status().lacked_descriptors_at_ms;
  out.lacks_descriptors = lacked_at != 0 && monotonic_milliseconds(monotonic_now()) - lacked_at <
                                                1000 * std::int64_t{kWindowSeconds};
}

ReplayWaits count_replay_waits(shmem::Mapping& mapping) {
  shmem::BucketCounts counts{};
  std::uint64_t total_us = 0;
  for (int slot = 0; slot < mapping.children(); ++slot) {
    const shmem::DatabaseTable& table = mapping.databases(slot);
    for (std::uint32_t i = 0; i < table.used(); ++i) {
      table.row(i).replay_waits().add_to(counts);
      total_us += table.row(i).replay_wait_us();
    }
  }
  return {std::reduce(counts.begin(), counts.end()), total_us};
}

} // namespace

std::uint64_t Snapshot::recent_reads() const {
  std::uint64_t count = 0;
  for (const NodeState& node : nodes) count += node.reads.served;
  return count;
}

std::optional<double> Snapshot::standby_read_ratio() const {
  if (recent_reads() == 0) return std::nullopt;
  const auto primary = std::ranges::find_if(nodes, &NodeState::primary);
  const std::uint64_t on_primary = primary != nodes.end() ? primary->reads.served : 0;
  return 1 - static_cast<double>(on_primary) / static_cast<double>(recent_reads());
}

std::optional<Shortfall> Snapshot::shortfall(const NodeState& node) const {
  constexpr double kFullShare = 0.9;
  double weights = 0;
  for (const NodeState& one : nodes) weights += one.up() ? one.weight : 0;
  const bool has_its_share = static_cast<double>(node.reads.served) * weights >=
                             kFullShare * node.weight * static_cast<double>(recent_reads());
  return has_its_share ? std::nullopt : node.reads.shortfall();
}

std::pair<std::string, std::string> NameLimit::admit(std::string_view database,
                                                     std::string_view user) {
  std::pair name(valid_utf8(database), valid_utf8(user));
  if (names_.size() < kMaxNames) names_.insert(name);
  if (!names_.contains(name)) return {std::string(kOther), std::string(kOther)};
  in_use_.insert(name);
  return name;
}

Snapshot SnapshotReader::read_cluster(const config::Config& config) {
  Snapshot out;
  const shmem::ServerStatus& status = mapping_.status();
  out.time = epoch_seconds(wall_now());
  for (std::size_t i = 0; i < out.login_failures.size(); ++i)
    out.login_failures[i] = status.failed_logins.count(static_cast<shmem::LoginFailure>(i));
  out.connection_events = shmem::totals_of(status.events);
  out.started_at = status.started_at;
  out.primary_changes = status.primary_changes;
  out.lookup_failures = status.lookup_failures;
  out.overload_refusals = status.overload_refusals;
  out.limit_refusals = status.limit_refusals;
  out.replay_waits = count_replay_waits(mapping_);
  out.memory_disconnects = status.memory_disconnects;
  if (config::caches_results(config)) out.cache = mapping_.cache_totals();
  out.reloads = status.config_generation;
  out.clients = mapping_.total_clients();
  out.max_clients = config.max_client_conn;
  out.slot_warning_bytes = config.inactive_slot_warning_size;
  out.lag_limit_bytes = config.delay_threshold;
  out.lag_limit_us = config.delay_threshold_by_time * 1000;
  add_nodes(config, out);
  add_children(config, mapping_, out);
  mapping_.watchdog().watchdog.read(watchdog_);
  if (config.use_watchdog) add_members(config, watchdog_, out);
  status.failover.read(out.failover);
  out.failover_mode = admin::failover_mode_name(out.failover.mode);
  out.reads_await_primary = config.load_balance_mode && config.causal_reads != "off" &&
                            config.causal_reads_outage_timeout < 0;
  status.patroni.read(out.patroni);
  out.discovers_nodes = config::discovery_mode(config) != config::DiscoveryMode::Off;
  out.needs_node_list = config.use_watchdog || config::shares_budget(config);
  status.warnings.read(out.warnings);
  out.unwritable_work_dir = unwritable_work_dir(config);
  add_budget(out);
  out.has_budget = config::plans_budget(config) || config.connection_budget != "auto";
  out.has_tenants = !config.settings.tenants.empty();
  add_pooler_state(config, mapping_, out);
  const bool has_check_user = !config.sr_check_user.empty() || !config.health_check_user.empty();
  out.has_logged_in = status.has_logged_in || !has_check_user;
  out.requires_login = config.readiness_requires_login;
  out.isolated = refuses_clients(mapping_.watchdog());
  out.needs_nodes = config::has_nodes(config) || config.settings.databases.empty();
  mapping_.login_problem().read(login_problem_);
  out.login_problem = valid_utf8(login_problem_.view());
  out.not_ready = why_not_ready(out);
  return out;
}

Snapshot SnapshotReader::read_all(const config::Config& config) {
  Snapshot out = read_cluster(config);
  DatabaseLabels::Uses uses;
  for (int slot = 0; slot < mapping_.children(); ++slot) add_child(slot, out, uses);
  pool_names_.release_unused();
  database_labels_.update(uses);
  for (int slot = 0; slot < mapping_.children(); ++slot) add_databases(slot, out);
  std::uint64_t epoch = 0;
  if (std::vector<ledger::Override> now; ledger_.read_overrides(now, epoch)) overrides_ = now;
  for (auto& [key, pool] : out.pools) {
    const auto& [database, user] = key;
    if (database != NameLimit::kOther)
      pool.size = config::effective_pool(config, database, user,
                                         ledger::select_overrides(overrides_, database, user))
                      .pool_size;
    out.waiting_clients += pool.waiting;
    pool.route = config::enum_word(config::effective_client(config, key.first, key.second).route);
  }
  return out;
}

std::uint64_t SnapshotReader::count_waiting_clients() {
  std::uint64_t count = 0;
  shmem::SessionRow row;
  for (int slot = 0; slot < mapping_.children(); ++slot) {
    for (const shmem::SessionSlot& source : mapping_.used_session_rows(slot)) {
      if (source.read(row) && row.in_use && row.phase() == shmem::ClientPhase::AwaitBackend)
        ++count;
    }
  }
  return count;
}

void SnapshotReader::add_budget(Snapshot& snapshot) {
  const auto board = std::make_unique<shmem::BudgetBoard>();
  mapping_.budget().read(*board);
  snapshot.coordination = board->coordination.view();
  snapshot.budget_shortage = board->shortage.view();
  snapshot.budgets.assign(board->node_rows().begin(), board->node_rows().end());
  for (const shmem::TenantStatus& row : board->tenant_rows()) {
    TenantState& tenant = snapshot.tenants[{tenant_names_.admit(row.name.view()).first, row.node}];
    tenant.demand += row.demand;
    tenant.granted += row.granted;
    tenant.used += row.used;
  }
  tenant_names_.release_unused();
}

void SnapshotReader::add_nodes(const config::Config& config, Snapshot& snapshot) {
  mapping_.node_table().read(view_);
  shmem::Observation primary;
  if (view_.primary >= 0) mapping_.observations().read(view_.primary, primary);
  for (int id = 0; id < view_.count; ++id) {
    const shmem::Node& node = view_.nodes.at(static_cast<std::size_t>(id));
    if (node.port == 0) continue;
    NodeState& state = snapshot.nodes.emplace_back();
    state.id = id;
    state.address = valid_utf8(fmt::format("{}:{}", node.hostname.view(), node.port));
    state.status = node_status(node);
    state.reason = valid_utf8(node.reason.view());
    state.needs_force = node.needs_force;
    state.primary = id == view_.primary;
    state.weight = node.weight;
    if (id < std::ssize(config.backends))
      state.site = valid_utf8(config.backends[static_cast<std::size_t>(id)].site);
    state.totals = mapping_.totals(id);
    if (view_.primary >= 0 && !state.primary && state.up())
      mapping_.observations().delays.read(id, state.lag);
    shmem::CheckCounts checks;
    mapping_.observations().checks.read(id, checks);
    state.failed_checks = checks.failed;
    state.drain = node.drain;
    state.not_following = node.not_following();
    state.replay_blocked = node.replay_blocked;
    state.fenced = node.fenced();
    state.in_transition = node.in_transition;
    state.former_primary =
        !state.primary && !node.usable() && node.role == shmem::NodeRole::Primary;
    state.unreachable = node.status == shmem::NodeStatus::Down;
    state.saturated = node.saturated;
    state.changed_at = node.changed_at;
    if (shmem::Observation seen; mapping_.observations().read(id, seen)) {
      add_last_check(config, node, seen, state);
      if (seen.certificate_expires_at != 0)
        snapshot.certificates.push_back(
            {security::kNodeCertificate, state.address, seen.certificate_expires_at});
      snapshot.primary_is_read_only |= shows_read_only_primary(view_, seen, primary);
      state.second_primary = is_second_primary(view_, id, seen, primary);
    }
    add_locks_and_slots(mapping_.observations(), state);
  }
}

void SnapshotReader::add_child(int slot, Snapshot& snapshot, DatabaseLabels::Uses& uses) {
  const shmem::DatabaseTable& table = mapping_.databases(slot);
  for (std::uint32_t i = 0; i < table.used(); ++i) {
    shmem::TrafficSums traffic{};
    table.row(i).add_to(traffic);
    uses[std::string(table.row(i).database())].logins +=
        traffic[static_cast<std::size_t>(shmem::Traffic::Logins)];
  }
  const auto pool_of = [&](const auto& row) -> PoolState& {
    if (const auto use = uses.find(row.database.view()); use != uses.end())
      use->second.connected = true;
    return snapshot.pools[pool_names_.admit(row.database.view(), row.user.view())];
  };
  for (const shmem::SessionSlot& source : mapping_.used_session_rows(slot)) {
    shmem::SessionRow row;
    // Before its login, a client's names are unverified.
    if (!source.read(row) || !row.in_use || row.phase() == shmem::ClientPhase::Startup ||
        admin::is_console(row.database.view()))
      continue;
    PoolState& pool = pool_of(row);
    ++pool.clients;
    if (row.phase() == shmem::ClientPhase::AwaitBackend) ++pool.waiting;
  }
  for (const shmem::BackendSlot& source : mapping_.used_backend_rows(slot)) {
    shmem::BackendRow row;
    if (!source.read(row) || !row.in_use || row.pid == 0) continue;
    PoolState& pool = pool_of(row);
    ++(row.client_connected ? pool.active : pool.idle);
    const auto node = std::ranges::find(snapshot.nodes, row.node, &NodeState::id);
    if (node != snapshot.nodes.end()) ++node->connections;
  }
}

void SnapshotReader::add_databases(int slot, Snapshot& snapshot) {
  const shmem::DatabaseTable& table = mapping_.databases(slot);
  for (std::uint32_t i = 0; i < table.used(); ++i) {
    const shmem::DatabaseCounts& row = table.row(i);
    const std::optional<std::string> label = database_labels_.label_of(row.database());
    if (!label) continue;
    DatabaseState& database = snapshot.databases[*label];
    row.add_to(database.traffic);
    row.add_pins_to(database.pins);
    row.query_times().add_to(database.query_times);
    row.wait_times().add_to(database.wait_times);
    row.replay_waits().add_to(database.replay_waits);
    database.replay_wait_us += row.replay_wait_us();
  }
}

} // namespace weir::monitor
