#include "child/session/routing/causal_reads.h"

#include "child/backend/client_sampler.h"
#include "child/routing/tie_use.h"
#include "common/base/lsn.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using config::CausalMode;

constexpr std::int64_t kMicrosecondsPerMillisecond = 1000;
constexpr std::int64_t kOwnPrimaryPeriod = 500; // ms

// Built-in functions and casts can read the catalog.
bool may_read_anything(const Resolution& text) {
  return CausalReads::reads_tables(text) ||
         std::ranges::any_of(text.facts->facts.statements, [](const parser::Statement& one) {
           return (!one.functions.empty() || !one.types.empty()) && !only_calls_set_config(one);
         });
}

} // namespace

// Code can set any value. No standby satisfies an invalid one.
std::uint64_t CausalReads::min_lsn() const {
  if (core_.state.is_pristine()) return awaited_lsn_;
  const SessionState::Current setting = core_.state.current(kMinLsn);
  if (setting.known && setting.value.value_or("").empty()) return awaited_lsn_;
  return std::max(awaited_lsn_, parse_lsn(setting.value.value_or("")).value_or(UINT64_MAX));
}

std::uint64_t CausalReads::primary_lsn() const {
  return client_.services.cluster.primary_lsn_after(arrival_us() / kMicrosecondsPerMillisecond);
}

std::int64_t CausalReads::arrival_us() const {
  return core_.attempt.arrived_at_us() != 0 ? core_.attempt.arrived_at_us()
                                            : monotonic_microseconds(monotonic_now());
}

// Writes are dated in milliseconds. A read need not see those after its arrival, and no standby
// could catch up with a target that moves while the read waits.
std::int64_t CausalReads::end_of_write_us(std::int64_t written_at) const {
  if (written_at == 0) return 0;
  const std::int64_t end_us = (written_at + 1) * kMicrosecondsPerMillisecond - 1;
  return core_.attempt.arrived_at_us() != 0 ? std::min(end_us, core_.attempt.arrived_at_us())
                                            : end_us;
}

// The session's own write counts for all tables in every mode (rule 38): it may have depended on
// rows, or fired triggers, that this pgweir knows nothing about.
void CausalReads::add_writes(lb::Visibility& wanted, const TableKeys& tables) const {
  if (core_.attempt.arrived_at_us() != 0 &&
      core_.attempt.has_fixed_writes(client_.services.resolver.epoch())) {
    wanted.written_at_us = core_.attempt.wanted().written_at_us;
    wanted.written_by_others = core_.attempt.wanted().written_by_others;
    return;
  }
  const std::int64_t own = std::max(writes_.last_write(), cached_write_);
  const std::int64_t of_others =
      mode() >= CausalMode::Global ? client_.services.recent_tables.last_write(tables) : 0;
  wanted.written_at_us = end_of_write_us(std::max(own, of_others));
  wanted.written_by_others = of_others > own;
}

lb::Visibility CausalReads::wanted(const Resolution& text) const {
  if (!client_.servers->replicates()) return {};
  lb::Visibility wanted{.lsn = min_lsn()};
  const CausalMode mode = this->mode();
  if (mode == CausalMode::Off) return wanted;
  add_writes(wanted, text.reads);
  if (mode == CausalMode::Strict) {
    if (may_read_anything(text)) wanted.barrier_us = arrival_us();
  } else if (reads_tables(text)) {
    add_previous_read(wanted);
  }
  return wanted;
}

lb::Visibility CausalReads::wanted_by_snapshot() const {
  lb::Visibility wanted{.lsn = min_lsn()};
  const CausalMode mode = this->mode();
  if (mode == CausalMode::Off) return wanted;
  const auto keys = unknown_write_keys(client_.catalog()); // every write has one of them
  add_writes(wanted, {keys.begin(), keys.end()});
  if (mode == CausalMode::Strict) {
    wanted.barrier_us = arrival_us();
  } else {
    add_previous_read(wanted);
  }
  return wanted;
}

void CausalReads::plan_early_read(Attempt& attempt, const Batch& batch) const {
  Cluster& cluster = client_.services.cluster;
  const bool has_barrier = attempt.arrived_at_us() != 0 && !client_.standby_only;
  const bool is_usual = cluster.has_positions() && cluster.positions().outage_since_us() == 0;
  if (!attempt.is_fresh() || !has_barrier || !is_usual || client_.config().routing_dry_run) return;
  const PrimaryHistory& history = cluster.primary_history();
  const std::int64_t sampled_at_us =
      cluster.lacks_check_login() ? history.sampled_at_us() : cluster.positions().sampled_at_us();
  if (sampled_at_us == 0 || sampled_at_us > attempt.arrived_at_us()) return;
  const std::int64_t usual_us =
      cluster.load().usual_times().find(attempt.read_key(), client_.now_us());
  const bool only_prepares = batch.extended() && !batch.has_execute();
  const bool is_short =
      only_prepares || lb::gains_from_early_read(usual_us, history.sample_duration_us());
  if (is_short && client_.services.replay_queue.early_odds().allows_try())
    attempt.set_early_read({Attempt::Early::Stage::Planned, sampled_at_us - 1});
}

// What a standby must have before the read is sent.
lb::Visibility CausalReads::needed_now(lb::Visibility wanted) const {
  const Attempt::Early& early = core_.attempt.early_read();
  if (early.stage == Attempt::Early::Stage::Planned)
    wanted.barrier_us = std::min(wanted.barrier_us, early.barrier_us);
  return wanted;
}

// Without WAL positions, one read on the primary would keep the session there for good.
void CausalReads::add_previous_read(lb::Visibility& wanted) const {
  const Cluster& cluster = client_.services.cluster;
  if (!cluster.has_positions()) return;
  wanted.read_server = read_server_;
  wanted.read_at_us = read_at_us_;
  if (read_node_ >= 0 && !may_have_restarted(read_node_)) wanted.read_node = read_node_;
}

// Since the previous read. A standby then accepts reads before it has replayed as far as it had.
// A restart ends all connections: those of this child, and the sampler's.
bool CausalReads::may_have_restarted(int node) const {
  const Cluster& cluster = client_.services.cluster;
  if (cluster.connection_lost_at_us(node) < read_at_us_) return false;
  const shmem::Replay standby = cluster.positions().standby(node);
  const bool is_sampled = standby.expires_at > client_.now_ms();
  return !is_sampled || standby.running_since_us == 0 || standby.running_since_us > read_at_us_;
}

lb::PrimaryOutage CausalReads::outage() const {
  const Cluster& cluster = client_.services.cluster;
  const std::int64_t since_us = cluster.positions().outage_since_us();
  if (since_us == 0) return lb::PrimaryOutage::None;
  // Otherwise only the sampler has a problem, and the primary can serve the read.
  const bool is_lost = !cluster.node_accepts(cluster.nodes().primary) ||
                       cluster.positions().primary_is_silent(client_.now_us());
  if (!is_lost) return lb::PrimaryOutage::None;
  const std::int64_t timeout = client_.config().causal_reads_outage_timeout;
  const std::int64_t lasted_us = client_.now_us() - since_us;
  return timeout >= 0 && lasted_us >= timeout * kMicrosecondsPerMillisecond
             ? lb::PrimaryOutage::PastTimeout
             : lb::PrimaryOutage::Recent;
}

lb::Lack CausalReads::lack_of(int node, const shmem::Replay& standby,
                              const lb::Visibility& wanted) const {
  // The other members may have replaced the primary that this one still samples.
  if (wanted.barrier_us != 0 && client_.services.cluster.is_out_of_touch())
    return lb::Lack::Barrier;
  return lb::lack_of(standby, node, needed_now(wanted), outage(), client_.now_ms());
}

lb::NodeSet CausalReads::standbys_behind(const lb::Visibility& wanted) const {
  Cluster& cluster = client_.services.cluster;
  const shmem::NodeView& view = cluster.nodes();
  lb::NodeSet nodes;
  if (cluster.has_client_positions()) return nodes; // only a connection can tell
  bool misses_write = false;
  for (int id = 0; id < view.count; ++id) {
    if (id == view.primary) continue;
    const lb::Lack lack = lack_of(id, cluster.positions().standby(id), wanted);
    nodes[static_cast<std::size_t>(id)] = lack != lb::Lack::Nothing;
    misses_write |= lack == lb::Lack::Write;
  }
  if (misses_write)
    cluster.await_sample(wanted.lsn != 0 ? client_.now_ms()
                                         : wanted.written_at_us / kMicrosecondsPerMillisecond);
  return nodes;
}

lb::NodeSet CausalReads::behind_or_unchecked(const lb::Visibility& wanted) const {
  lb::NodeSet nodes = behind(wanted);
  for (const auto& held : core_.connections.all()) {
    if (is_behind(*held, wanted)) nodes.set(static_cast<std::size_t>(held->node()));
  }
  return nodes;
}

bool CausalReads::standby_has_caught_up() const {
  const Attempt& attempt = core_.attempt;
  return (attempt.behind() & ~attempt.excluded() & ~behind_or_unchecked(attempt.wanted())).any();
}

// Without a primary, no sample could show that another server of the node has caught up.
lb::Visibility CausalReads::wanted_of(const Backend& backend, const lb::Visibility& wanted) const {
  const bool is_same_server =
      backend.node() == wanted.read_node && backend.server_id == wanted.read_server;
  lb::Visibility rest = wanted;
  rest.read_node = -1;
  if (is_same_server || outage() != lb::PrimaryOutage::None) rest.read_at_us = 0;
  return rest;
}

bool CausalReads::is_behind(const Backend& backend, const lb::Visibility& wanted) const {
  if (backend.node() == core_.primary_node() || wanted.none()) return false;
  const lb::Visibility rest = wanted_of(backend, wanted);
  if (rest.none()) return false;
  Cluster& cluster = client_.services.cluster;
  const shmem::Replay sampled = cluster.positions().standby(backend.node());
  const bool is_sampled_server = backend.server_id != 0 && backend.server_id == sampled.server;
  if (is_sampled_server && lack_of(backend.node(), sampled, rest) == lb::Lack::Nothing)
    return false;
  return lack_of(backend.node(), cluster.primary_history().replay_of(backend.replay), rest) !=
         lb::Lack::Nothing;
}

bool CausalReads::admits(const Backend& backend) const {
  if (backend.node() == core_.primary_node()) return true;
  if (is_behind(backend, core_.attempt.wanted())) return false;
  if (!client_.policy().delay_limit().set() || !core_.attempt.is_read()) return true;
  const auto delays = client_.services.cluster.delays();
  const auto node = static_cast<std::size_t>(backend.node());
  return node >= delays.size() || !delays[node].is_partial ||
         backend.replay.within_threshold_until_us > client_.now_us();
}

lb::StandbyOption CausalReads::lagging_option(int standby, const lb::Visibility& wanted) const {
  const Cluster& cluster = client_.services.cluster;
  if (cluster.lacks_check_login() || cluster.positions().unavailable())
    return {standby, lb::first_need(wanted), lb::kEndlessWait};
  const shmem::Replay replay = cluster.positions().standby(standby);
  const lb::Lack lack = lack_of(standby, replay, wanted);
  if (lack == lb::Lack::Nothing) {
    // Unless its connection is the reason, a sample has arrived since it was found behind.
    const Backend* held = core_.connections.at(standby);
    const bool leads_elsewhere = held != nullptr && is_behind(*held, wanted);
    return {standby, lb::first_need(wanted), leads_elsewhere ? lb::kEndlessWait : 0};
  }
  const std::int64_t now_us = client_.now_us();
  return {standby, lack,
          std::max(lb::expected_wait(replay, lack, wanted.on(standby), now_us),
                   lb::wait_for_sample(client_.services.replay_queue.unanswered_us(now_us)))};
}

// Only strict reads depend on every sample, so for the others a slow one is no reason yet.
bool CausalReads::primary_is_silent(const lb::Visibility& wanted) const {
  const shmem::WalPositions& positions = client_.services.cluster.positions();
  return positions.primary_is_silent(client_.now_us()) &&
         (wanted.barrier_us != 0 || positions.outage_since_us() != 0);
}

std::int64_t CausalReads::return_wait(const lb::Visibility& wanted) const {
  if (wanted.read_node < 0) return 0;
  const shmem::ReplayPace pace =
      client_.services.cluster.positions().standby(wanted.read_node).flushes;
  // The standbys catch up during the pauses of a client that reads rarely.
  const std::int64_t pause_us = client_.now_us() - wanted.read_at_us;
  return std::max<std::int64_t>(pace.delay_us - pause_us, 0);
}

std::int64_t CausalReads::needed_sample_us(int standby) const {
  const lb::Visibility wanted = core_.attempt.wanted().on(standby);
  return wanted.lsn != 0 ? arrival_us() : std::min(wanted.latest_us(), arrival_us());
}

void CausalReads::retry_failed_sampling() const {
  const Cluster& cluster = client_.services.cluster;
  if (cluster.lacks_check_login() && cluster.positions().primary_samples().retry_at_us != 0)
    client_.services.client_sampler.request(ClientSampler::Urgency::Soon, client_.identity.key,
                                            client_.secret);
}

void CausalReads::on_read_sent(const Backend& backend) {
  const int node = backend.node();
  if (mode() == CausalMode::Off) return;
  read_is_running_ = true;
  if (outage() == lb::PrimaryOutage::PastTimeout) report_if_stale(node);
  if (node == read_node_ && backend.server_id == read_server_) return;
  read_server_ = backend.server_id;
  // A cursor or snapshot may be older than what the session has seen on another node since.
  read_node_ = core_.attempt.tied() ? -1 : node;
}

// Without WAL positions, the session would stay on the primary for good.
void CausalReads::on_cached_read(std::int64_t written_at) {
  if (client_.services.cluster.has_positions()) cached_write_ = std::max(cached_write_, written_at);
}

void CausalReads::report_if_stale(int node) const {
  const lb::Lack lack =
      lb::lack_of(client_.services.cluster.positions().standby(node), node, core_.attempt.wanted(),
                  lb::PrimaryOutage::Recent, client_.now_ms());
  if (lack == lb::Lack::Nothing || node == client_.nodes().primary ||
      !client_.services.stale_read_reports.happened(client_.now()))
    return;
  client_.write_log(log::Level::Warning,
                    "causal_reads_outage_timeout has passed, so node {} serves reads although it "
                    "may lack the last commits",
                    node);
}

// The loop's clock may be earlier than the read's snapshot. The sample lets the session change its
// node later without waiting.
void CausalReads::finish_read(int own_node) {
  read_is_running_ = false;
  read_at_us_ = monotonic_microseconds(monotonic_now());
  Cluster& cluster = client_.services.cluster;
  const std::int64_t read_at = (read_at_us_ / kMicrosecondsPerMillisecond) + 1;
  // On the primary by its weight, the session needs a sample only if that fails.
  const bool is_overdue = read_node_ == cluster.nodes().primary &&
                          read_at - cluster.positions().requests().read() >= kOwnPrimaryPeriod;
  if (read_node_ != own_node || is_overdue) cluster.request_sample_after_read(read_at);
  if (read_node_ != own_node)
    client_.services.client_sampler.request(ClientSampler::Urgency::Soon, client_.identity.key,
                                            client_.secret);
}

void CausalReads::save(SessionSnapshot& snapshot) const {
  snapshot.last_read_us = read_is_running_ ? monotonic_microseconds(monotonic_now()) : read_at_us_;
  snapshot.last_read_node = read_node_ + 1;
  snapshot.last_read_server = read_server_;
  snapshot.awaited_lsn = awaited_lsn_;
  snapshot.last_write = std::max(writes_.last_write(), cached_write_);
}

void CausalReads::restore(const SessionSnapshot& snapshot) {
  read_at_us_ = snapshot.last_read_us;
  read_server_ = snapshot.last_read_server;
  awaited_lsn_ = snapshot.awaited_lsn;
  read_node_ = std::clamp(snapshot.last_read_node, 0, shmem::kMaxNodes) - 1;
}

std::optional<Error> CausalReads::check_settings(const RoutePlan& plan) const {
  constexpr std::size_t kLongestShown = 64;
  std::optional<Error> error;
  const auto is_invalid = [&](const parser::SetChange& change) {
    if (change.parameter == kLastLsn) {
      error = make_error("55P02", fmt::format("parameter \"{}\" cannot be changed", kLastLsn), {},
                         fmt::format("Set {} instead.", kMinLsn));
      return true;
    }
    if (change.parameter != kMinLsn || change.action != parser::SetAction::Value ||
        change.to_default)
      return false;
    if (change.has_literal && (change.literal.empty() || parse_lsn(change.literal))) {
      client_.services.cluster.request_sample(client_.now_ms());
      return false;
    }
    error = make_error(sqlstate::kInvalidParameterValue,
                       fmt::format("invalid value for parameter \"{}\": \"{}\"", kMinLsn,
                                   change.literal.substr(0, kLongestShown)),
                       {}, "Use a WAL position such as '16/B374D848', from SHOW pgweir.last_lsn.");
    return true;
  };
  plan.any_statement(
      [&](auto& statement) { return std::ranges::any_of(statement.sets, is_invalid); });
  return error;
}

std::optional<std::uint64_t> CausalReads::last_lsn() const {
  const std::uint64_t given = min_lsn() == UINT64_MAX ? 0 : min_lsn();
  if (writes_.last_write() == 0) return given;
  if (!client_.servers->replicates()) return std::nullopt;
  const std::uint64_t sampled = client_.services.cluster.primary_lsn_after(writes_.last_write());
  return sampled != 0 ? std::optional(std::max(sampled, given)) : std::nullopt;
}

} // namespace weir::child
