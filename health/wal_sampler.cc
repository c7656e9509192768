#include "health/wal_sampler.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/lsn.h"
#include "common/base/sqlstate.h"

namespace weir::health {
namespace {

// All in microseconds.
constexpr std::int64_t kMillisecond = 1'000;
constexpr std::int64_t kLongestPause = 16'000'000;
constexpr std::int64_t kStandbyPatience = 250'000;
constexpr std::int64_t kSilenceLifetime = 200'000;
constexpr std::int64_t kAdoptionTime = 10'000'000; // of a primary that another proxy has promoted
constexpr Milliseconds kQueryTimeout{5000};

// The statement takes its snapshot before it reads the positions.
constexpr std::string_view kPrimaryQuery =
    "SELECT pg_catalog.pg_current_wal_insert_lsn(), pg_catalog.pg_current_wal_flush_lsn(), "
    "pg_catalog.txid_current_snapshot(), pg_catalog.current_setting('default_transaction_read_only')";
// Service connections override the server's value.
constexpr std::string_view kShowReadOnly = "RESET default_transaction_read_only; ";
// Neither value can change while the server accepts writes on one connection.
constexpr std::string_view kFormatColumns =
    ", pg_catalog.current_setting('wal_block_size'), "
    "pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())";
constexpr std::size_t kColumnsWithFormat = 6;
// An empty transaction with an ID makes the WAL writer flush everything before it.
constexpr std::string_view kFlushColumn =
    ", CASE WHEN pg_catalog.pg_current_wal_flush_lsn() OPERATOR(pg_catalog.<) '{}' THEN pg_catalog.txid_current() END";
constexpr std::string_view kStandbyQuery =
    "SELECT pg_catalog.pg_last_wal_replay_lsn(), pg_catalog.pg_last_wal_receive_lsn(), "
    "pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot()), "
    "pg_catalog.pg_is_in_recovery(), {}";
// No rows if the server, a database or a role lets commits return before a standby has flushed
// them. Both surveys need pg_read_all_stats.
constexpr std::string_view kPrimarySurvey =
    "SELECT application_name FROM pg_catalog.pg_stat_get_wal_senders() w, pg_catalog.pg_stat_get_activity(w.pid) "
    "WHERE sync_priority > 0 "
    "AND pg_catalog.current_setting('synchronous_commit') IN ('on', 'remote_apply') AND NOT {}";
constexpr std::string_view kAnyOverride =
    "EXISTS (SELECT FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) c "
    "WHERE c ~* '^synchronous_commit=(?!(on|remote_apply)$)')";
constexpr const char* kStandbySurvey =
    "SELECT conninfo FROM pg_catalog.pg_stat_wal_receiver WHERE status = 'streaming'";

const std::string& standby_query() {
  static const std::string sql = fmt::format(kStandbyQuery, kServerIdSql);
  return sql;
}

// The settings of all roles are scanned only if the health check has found one that matters.
std::string primary_survey(const shmem::Observation& primary) {
  return fmt::format(kPrimarySurvey,
                     primary.replication.may_override_commits ? kAnyOverride : "false");
}

std::int64_t clock_us() {
  return monotonic_microseconds(monotonic_now());
}

std::uint64_t lsn_in(const SqlRow& row, std::size_t column) {
  return parse_lsn(cell_text(row, column)).value_or(0);
}

} // namespace

WalSampler::WalSampler(EventLoop& loop, const process::RoleContext& context, Login login)
    : loop_(loop), context_(context), mapping_(*context.mapping),
      positions_(mapping_.wal_positions()), login_(std::move(login)),
      timer_(loop, [this] { sample(); }) {}

void WalSampler::update() {
  if (!positions_.requests().any()) {
    positions_.requests().set_sleeping(true);
    positions_.requests().set_accepts_barrier(true);
  }
  if (positions_.requests().any()) sample();
}

void WalSampler::follow_nodes() {
  if (mapping_.node_table().epoch() == view_.epoch || !mapping_.node_table().read(view_)) return;
  nodes_.resize(std::max(nodes_.size(), static_cast<std::size_t>(view_.count)));
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const shmem::Node& row = view_.nodes.at(static_cast<std::size_t>(id));
    const bool primary = id == view_.primary;
    // The transactions that a graceful detach waits for still read there.
    const bool is_detaching =
        !primary && row.status == shmem::NodeStatus::Up && row.admin == shmem::NodeAdmin::Draining;
    const bool wanted = id < view_.count && (row.keeps_connections() || is_detaching) &&
                        (primary || row.role == shmem::NodeRole::Standby);
    const std::optional<ServerLogin> login = wanted ? login_(view_, id) : std::nullopt;
    if (primary && wanted && !login) primary_is_unreadable_ = true;
    const Node& node = at(id);
    const bool is_unchanged =
        login && node.query && node.primary == primary && is_same_login(node.login, *login);
    if (!is_unchanged) replace(id, login);
  }
  publish();
}

// The node's role or login has changed, or it has none.
void WalSampler::replace(int id, const std::optional<ServerLogin>& login) {
  Node& node = at(id);
  const bool primary = id == view_.primary;
  const bool was_standby = node.query != nullptr && !node.primary;
  if (was_standby && !primary && view_.at(id).role == shmem::NodeRole::Primary) on_promoted(id);
  if (node.primary) silence_.on_answered();
  if (primary && !node.primary) positions_.set_replaced_until(0);
  on_closed(id);
  node = {};
  if (primary) horizons_.remove(id);
  if (!login) return;
  node = {std::make_unique<ServerQuery>(loop_, *login), *login, primary};
  node.query->on_idle_close([this, id] {
    on_closed(id);
    at(id).sent_at = 0;
    publish();
    timer_.fire_by(clock_us()); // sample() could destroy the query that is calling
  });
}

void WalSampler::on_closed(int node) {
  horizons_.forget(node);
  if (at(node).query == nullptr || !at(node).query->busy()) at(node).flight.reset();
  if (!at(node).primary) return;
  format_ = {};
  quiet_ = {};
}

// A sample covers a write only if it is sent in a later millisecond.
SampleDemand WalSampler::demand(std::int64_t now) const {
  const shmem::SampleRequests& requests = positions_.requests();
  return {.write = (requests.write() + 1) * kMillisecond - 1,
          .read = requests.read() * kMillisecond,
          .barrier = requests.barrier_us(),
          .period = sample_period(requests.missed_at() * kMillisecond, now),
          .replay_delay = horizons_.least_delay_us()};
}

// When the node's connection takes another sample; INT64_MAX if not before an answer.
std::int64_t WalSampler::free_at(const Node& node) const {
  if (node.query == nullptr) return INT64_MAX;
  if (!node.query->busy()) return 0;
  const std::int64_t now = clock_us();
  const bool needs_other_query =
      survey_is_overdue(node, now) ||
      (node.primary && (format_.timeline == 0 || unflushed_.overdue(now) != 0));
  const bool is_usual = node.health == Health::Answers && silence_.outage_since() == 0;
  return node.query->can_ask_again() && is_usual && !needs_other_query ? node.flight.next_at()
                                                                       : INT64_MAX;
}

std::int64_t WalSampler::due(int id, const SampleDemand& demand) const {
  const Node& node = at(id);
  if (node.query == nullptr) return INT64_MAX;
  if (node.query->busy()) {
    if (!node.primary) return INT64_MAX;
    return std::max(primary_due(demand, node.sent_at, reads_served_), free_at(node));
  }
  if (node.health != Health::Answers) return node.sent_at + node.pause;
  if (node.primary) {
    const std::int64_t due = primary_due(demand, node.sent_at, reads_served_);
    return unflushed_.is_pending() ? std::min(due, node.sent_at + UnflushedWal::kPatience) : due;
  }
  if (silence_.outage_since() != 0 || horizons_.primary_is_read_only())
    return standby_due_in_outage(demand, node.sent_at);
  return standby_due(demand, horizons_.progress(id, node.sent_at), horizons_.sampled_at_us());
}

void WalSampler::sample() {
  follow_nodes();
  if (watch_primary(clock_us())) publish();
  // In this order, so that the sample's time is later than the requests that it serves.
  const SampleDemand wanted = demand(clock_us());
  const std::int64_t now = clock_us();
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const Node& node = at(id);
    if (needs_survey(node, now) && (due(id, wanted) > now || survey_is_overdue(node, now)))
      survey(id, now);
    if (due(id, wanted) > now) continue;
    if (!node.primary) {
      send(id, standby_query(), now);
      continue;
    }
    const bool is_requested = std::max({wanted.write, wanted.read, wanted.barrier}) >= node.sent_at;
    sample_primary(id, now);
    if (is_requested && node.flight.is_distant()) sample_standbys_too(now);
  }
  schedule(now, wanted);
}

// Positions can be compared in whichever order they were read.
void WalSampler::sample_standbys_too(std::int64_t now) {
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const Node& node = at(id);
    const bool takes_part = !node.primary && node.health == Health::Answers &&
                            node.flight.is_distant() && node.sent_at != now;
    if (needs_survey(node, now) && takes_part && survey_is_overdue(node, now)) survey(id, now);
    if (takes_part && free_at(node) <= now) send(id, standby_query(), now);
  }
}

void WalSampler::send(int node, const std::string& sql, std::int64_t now) {
  at(node).sent_at = now;
  at(node).flight.on_sent(now);
  ServerQuery& query = *at(node).query;
  const auto done = [this, node](const Result<SqlRows>& rows) { on_answer(node, rows); };
  query.busy() ? query.ask_again(done) : query.ask_prepared(sql, kQueryTimeout, done);
}

void WalSampler::schedule(std::int64_t now, const SampleDemand& wanted) {
  shmem::SampleRequests& requests = positions_.requests();
  std::int64_t next = std::min(now + kIdleSamplePeriod, silence_.next_update(now));
  bool primary_is_free = true; // and no sample for a barrier is scheduled
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    next = std::min(next, due(id, wanted));
    const Node& node = at(id);
    const bool standbys_wait_too = silence_.outage_since() != 0 || horizons_.primary_is_read_only();
    if (!node.primary || node.query == nullptr || standbys_wait_too) continue;
    primary_is_free = free_at(node) != INT64_MAX && wanted.barrier < node.sent_at;
  }
  // During a stream of writes, polling is cheaper than a wake-up from every writer.
  const std::int64_t last_request = std::max(wanted.write, wanted.read);
  if (now - last_request < 2 * wanted.period) next = std::min(next, now + wanted.period);
  requests.set_sleeping(next > now + wanted.period);
  requests.set_accepts_barrier(primary_is_free);
  const SampleDemand latest = demand(now);
  if (latest.write != wanted.write || latest.read != wanted.read)
    next = std::min(next, now + wanted.period);
  if (primary_is_free && latest.barrier != wanted.barrier) next = now;
  timer_.fire_by(std::max(next, now));
}

void WalSampler::sample_primary(int node, std::int64_t now) {
  static const std::string short_query(kPrimaryQuery);
  silence_.on_asked(now);
  reads_served_ = positions_.requests().take_waiting_reads();
  const std::uint64_t overdue = unflushed_.overdue(now);
  if (at(node).query->busy() || (format_.timeline != 0 && overdue == 0))
    return send(node, short_query, now);
  std::string sql = fmt::format("{}{}{}", kShowReadOnly, kPrimaryQuery, kFormatColumns);
  if (overdue != 0) sql += fmt::format(kFlushColumn, format_lsn(overdue));
  at(node).sent_at = now;
  at(node).flight.on_sent(now);
  at(node).query->ask(std::move(sql), kQueryTimeout,
                      [this, node](const Result<SqlRows>& rows) { on_answer(node, rows); });
}

void WalSampler::on_answer(int id, const Result<SqlRows>& rows) {
  Node& node = at(id);
  const std::int64_t sent_at = node.flight.on_answered(clock_us());
  const bool timed_out = !rows && clock_us() - sent_at >= kIdleSamplePeriod;
  if (node.primary && !timed_out) silence_.on_answered();
  if (node.primary && node.query->busy()) silence_.on_asked(clock_us());
  // A sample that follows a failed one lacks the WAL format.
  const bool needs_format = node.primary && format_.timeline == 0;
  const bool is_valid = rows && rows->size() == 1 && lsn_in(rows->front(), 0) != 0 &&
                        (!needs_format || rows->front().size() >= kColumnsWithFormat);
  if (!is_valid) {
    on_failure(id, rows);
  } else {
    node.health = Health::Answers;
    node.pause = 0;
    node.primary ? on_primary(id, rows->front(), sent_at) : on_standby(id, rows->front(), sent_at);
  }
  watch_primary(clock_us());
  publish();
  sample();
}

void WalSampler::on_failure(int id, const Result<SqlRows>& rows) {
  Node& node = at(id);
  if (node.health == Health::Answers)
    log::info("node {}: cannot read the WAL position, so {}: {}", id,
              node.primary ? "causal reads may use the primary or wait for it"
                           : "causal reads avoid this standby",
              rows ? "the query returned no valid row" : rows.error().one_line());
  // A server that rejects the query will do so again, and logs each attempt. Class 57 is a shutdown
  // or a canceled query.
  const bool rejected = !rows && rows.error().sqlstate != sqlstate::kConnectionFailure &&
                        !rows.error().sqlstate.starts_with("57");
  node.health = rejected ? Health::Rejects : Health::Unreachable;
  node.pause = std::clamp(rejected ? 2 * node.pause : 0, kIdleSamplePeriod, kLongestPause);
  // 55000: it has become a standby, which is an outage and not a missing function.
  if (node.primary && rejected && rows.error().sqlstate != "55000") primary_is_unreadable_ = true;
  if (node.primary && rejected) unflushed_ = {}; // the flush may be what it rejects
  on_closed(id);
}

void WalSampler::on_primary(int node, const SqlRow& row, std::int64_t sent_at) {
  if (row.size() >= kColumnsWithFormat) {
    format_ = {timeline_of_wal_file(cell_text(row, 5)), cell_number(row, 4)};
    // A moving address can lead to the old primary once more.
    if (format_.timeline < view_.at(node).endpoint.server.timeline) {
      on_closed(node);
      return reconnect_later(node);
    }
  }
  const PrimarySample sample{.sent_at_us = sent_at,
                             .inserted = record_end(lsn_in(row, 0), format_.page_size),
                             .flushed = lsn_in(row, 1),
                             .snapshot = cell_text(row, 2),
                             .timeline = format_.timeline,
                             .page_size = format_.page_size,
                             .read_only = cell_text(row, 3) == "on"};
  const SampleDemand wanted = demand(sample.sent_at_us);
  const bool follows_write = wanted.write >= horizons_.sampled_at_us();
  const bool follows_barrier = wanted.barrier >= horizons_.sampled_at_us();
  shmem::PrimaryPosition position = horizons_.on_primary(sample);
  position.duration_us = clock_us() - sent_at;
  if (sample.read_only) position.committed = 0;
  positions_.publish_quiet_period(quiet_.add(sample, clock_us()));
  silence_.on_sample();
  if (!sample.read_only) positions_.set_replaced_until(0);
  positions_.publish_primary(sample.inserted, sample.sent_at_us / kMillisecond);
  positions_.primary_samples().by_health.publish(position);
  primary_is_unreadable_ = false;

  if (follows_write || (follows_barrier && horizons_.barrier_may_be_unreachable()))
    unflushed_.need(sample.inserted, sample.sent_at_us);
  unflushed_.on_flushed(sample.flushed);
  const bool has_forced_flush = row.size() > kColumnsWithFormat && row[kColumnsWithFormat];
  if (has_forced_flush) unflushed_ = {};
}

void WalSampler::on_standby(int node, const SqlRow& row, std::int64_t sent_at) {
  const ServerId server = parse_server_id(cell_text(row, 4));
  const bool in_recovery = cell_text(row, 3) == "t";
  if (horizons_.server(node) != server)
    mapping_.server_reports().report(node, {server, in_recovery, sent_at / kMillisecond});
  horizons_.on_standby(node,
                       {.sent_at_us = sent_at,
                        .replayed = lsn_in(row, 0),
                        .received = lsn_in(row, 1),
                        .xmin = cell_number(row, 2),
                        .timeline = timeline_of(node)},
                       server, !in_recovery);
  if (in_recovery) return;
  on_promoted(node);
  // The health check finds another server at this address, so the node table will not change.
  if (server != view_.at(node).endpoint.server.id) reconnect_later(node);
}

// The connection leads to a server that does not have the node's role.
void WalSampler::reconnect_later(int id) {
  Node& node = at(id);
  node.query->close();
  node.flight.reset();
  node.health = Health::Unreachable;
  node.pause = kIdleSamplePeriod;
}

// Beside a read-only primary, that is a switchover. This proxy's own holds the primary already.
void WalSampler::on_promoted(int node) {
  const bool is_foreign_switchover =
      horizons_.primary_is_read_only() && view_.primary >= 0 && !view_.held;
  if (!is_foreign_switchover || positions_.primary_is_replaced(clock_us())) return;
  const std::int64_t until = clock_us() + kAdoptionTime;
  horizons_.on_replaced(until);
  positions_.set_replaced_until(until);
  mapping_.looks().add(view_.primary);
  mapping_.looks().add(node);
  context_.wakes->at(process::RoleContext::kHealthWake).notify();
}

// The surveys describe the time before an outage, so they stop when it begins.
bool WalSampler::needs_survey(const Node& node, std::int64_t now) const {
  const bool is_free = node.query != nullptr && !node.query->busy();
  return is_free && node.health == Health::Answers && silence_.outage_since() == 0 &&
         now - node.surveyed_at >= kIdleSamplePeriod;
}

// The connection to a distant server may never become idle by itself.
bool WalSampler::survey_is_overdue(const Node& node, std::int64_t now) const {
  return is_synchronous_ && node.flight.is_distant() &&
         now - node.surveyed_at >= 2 * kIdleSamplePeriod;
}

// Finds out which nodes are synchronous standbys.
void WalSampler::survey(int node, std::int64_t now) {
  at(node).surveyed_at = now;
  shmem::Observation primary;
  if (view_.primary < 0 || !mapping_.observations().read(view_.primary, primary)) return;
  is_synchronous_ = primary.synchronous;
  if (!primary.synchronous) return horizons_.on_synchronous({}, now);
  const auto done = [this, node, now](const Result<SqlRows>& rows) { on_survey(node, now, rows); };
  if (!at(node).primary) return at(node).query->ask(kStandbySurvey, kQueryTimeout, done);
  silence_.on_asked(now);
  at(node).query->ask(primary_survey(primary), kQueryTimeout, done);
}

void WalSampler::on_survey(int node, std::int64_t sent_at, const Result<SqlRows>& rows) {
  const bool closed = !rows && rows.error().sqlstate == sqlstate::kConnectionFailure;
  if (at(node).primary && !closed) silence_.on_answered();
  std::vector<std::string> texts;
  for (const SqlRow& row : rows.value_or(SqlRows{})) {
    if (!row.empty() && row[0]) texts.push_back(cell_text(row, 0));
  }
  if (closed) {
    on_closed(node);
    at(node).sent_at = 0;
  } else if (at(node).primary) {
    horizons_.on_synchronous(std::move(texts), sent_at);
  } else if (!texts.empty()) {
    horizons_.on_streaming(node, receiver_name(texts.front()), sent_at);
  }
  publish();
  sample();
}

// True if there is something to publish.
bool WalSampler::watch_primary(std::int64_t now) {
  PrimarySilence::Facts facts;
  facts.is_sampled = std::ranges::any_of(nodes_, [](const Node& node) {
    return node.primary && node.query != nullptr && node.health == Health::Answers;
  });
  if (silence_.is_overdue(now) && view_.primary >= 0) {
    shmem::Observation seen;
    if (mapping_.observations().read(view_.primary, seen))
      facts.checked_at = seen.asked_at_ms * kMillisecond;
  }
  const bool changed = silence_.update(facts, now);
  positions_.set_silent_until(silence_.is_silent() ? now + kSilenceLifetime : 0);
  return changed;
}

bool WalSampler::all_standbys_reject() const {
  const auto is_standby = [](const Node& node) { return node.query != nullptr && !node.primary; };
  const auto may_answer = [&](const Node& node) {
    return is_standby(node) && node.health != Health::Rejects;
  };
  return std::ranges::any_of(nodes_, is_standby) && std::ranges::none_of(nodes_, may_answer);
}

// Once for each outage in which a read has waited.
void WalSampler::report_outage(std::int64_t now) {
  const std::int64_t since = silence_.outage_since();
  const bool matters = since != 0 && now - since >= kIdleSamplePeriod && !primary_is_unreadable_ &&
                       positions_.requests().barrier_us() > horizons_.last_primary_sample_us();
  // If it only refuses the sampler, as when it is full, reads run there. on_failure() logs why.
  const bool serves_clients = view_.primary >= 0 && view_.at(view_.primary).usable();
  if (!matters || serves_clients || std::exchange(reported_outage_, since) == since) return;
  if (horizons_.unmet_outage_condition().empty())
    return log::info("the primary does not respond; causal reads continue, because "
                     "the synchronous standbys have every acknowledged commit");
  log::warning("the primary does not respond, and no standby is known to "
               "have every commit, because {}; reads that need recent "
               "commits wait, unless causal_reads_outage_timeout is set",
               horizons_.unmet_outage_condition());
}

void WalSampler::publish() {
  horizons_.update(silence_.outage_since());
  const std::int64_t now = clock_us();
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const Node& node = at(id);
    const bool is_asked = node.query != nullptr && node.query->busy();
    shmem::Replay replay = horizons_.replay(id, is_asked ? now - node.flight.round_trip() : 0);
    const std::int64_t asked_at =
        node.flight.oldest() != 0 ? node.flight.oldest() : node.surveyed_at;
    const bool is_silent = is_asked && now - asked_at >= kStandbyPatience;
    if (node.query == nullptr || node.health != Health::Answers || is_silent)
      replay.flushes.lag_us = shmem::ReplayPace::kUnknownLag;
    positions_.publish(id, replay);
  }
  report_outage(now);
  positions_.set_unavailable(primary_is_unreadable_ || all_standbys_reject());
  positions_.finish_publishing(horizons_.sampled_at_us(), silence_.outage_since());
  positions_.requests().take_subscribers(
      mapping_.children(), [this](int slot) { context_.child_wake(slot).notify_sample(); });
}

// Only a role with pg_read_all_stats can read a standby's timeline. Without it, a standby counts as
// following a new primary once it has been seen streaming after the change.
std::uint32_t WalSampler::timeline_of(int standby) const {
  shmem::Observation seen;
  if (!mapping_.observations().read(standby, seen)) return 0;
  if (seen.timeline != 0) return seen.timeline;
  const std::int64_t changed_at = horizons_.timeline_changed_at_us() / kMillisecond;
  const bool follows = changed_at == 0 || (seen.streams && seen.asked_at_ms > changed_at);
  return follows ? horizons_.timeline() : 0;
}

} // namespace weir::health
