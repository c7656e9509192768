#include "health/wal_sampler.h"

#include <algorithm>
#include <cstdlib>

#include "common/base/log.h"
#include "common/base/lsn.h"
#include "common/base/sqlstate.h"

namespace weir::health {
namespace {

// All in milliseconds.
constexpr std::int64_t kBusyPeriod = 5;
constexpr std::int64_t kUnawaitedPeriod = 50;
constexpr std::int64_t kLaggingPeriod = 100;
constexpr std::int64_t kIdlePeriod = 1000;
constexpr std::int64_t kLongestPause = 16000;
constexpr std::int64_t kLifetime = 3000; // of a standby's sample
constexpr std::int64_t kFlushPatience = 250;
constexpr Milliseconds kQueryTimeout{5000};

constexpr const char* kPrimaryQuery =
    "SELECT pg_catalog.pg_current_wal_insert_lsn(), pg_catalog.pg_current_wal_flush_lsn(), "
    "pg_catalog.current_setting('wal_block_size'), "
    "pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())";
// A primary may keep the WAL of open transactions in memory for 15 s, and standbys cannot reach a
// sample that includes it. An empty transaction with an ID makes the WAL writer flush it.
constexpr std::string_view kFlushQuery =
    "{}, CASE WHEN pg_catalog.pg_current_wal_flush_lsn() < '{}' THEN pg_catalog.txid_current() END";
constexpr std::string_view kStandbyQuery = "SELECT pg_catalog.pg_last_wal_replay_lsn(), {}";

std::int64_t clock_ms() {
  return monotonic_milliseconds(monotonic_now());
}

std::uint64_t lsn_in(const SqlRow& row, std::size_t column) {
  return column < row.size() ? parse_lsn(row[column].value_or("")).value_or(0) : 0;
}

bool is_same_login(const ServerLogin& a, const ServerLogin& b) {
  return std::tie(a.address, a.port, a.user, a.password, a.database, a.tls, a.tokens.table) ==
         std::tie(b.address, b.port, b.user, b.password, b.database, b.tls, b.tokens.table);
}

} // namespace

WalSampler::WalSampler(EventLoop& loop, shmem::Mapping& mapping, Login login)
    : loop_(loop), mapping_(mapping), positions_(mapping.wal_positions()),
      login_(std::move(login)) {
  timer_.set(loop, [this] { sample(); });
}

void WalSampler::update() {
  positions_.set_sleeping(true);
  if (positions_.requested() > 0) sample();
}

void WalSampler::follow_nodes() {
  if (mapping_.node_table().epoch() == view_.epoch || !mapping_.node_table().read(view_)) return;
  nodes_.resize(std::max(nodes_.size(), static_cast<std::size_t>(view_.count)));
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const shmem::Node& row = view_.nodes.at(static_cast<std::size_t>(id));
    const bool primary = id == view_.primary;
    const bool wanted = id < view_.count && row.keeps_connections() &&
                        (primary || row.role == shmem::NodeRole::Standby);
    const std::optional<ServerLogin> login = wanted ? login_(view_, id) : std::nullopt;
    Node& node = at(id);
    if (login && node.query && node.primary == primary && is_same_login(node.login, *login))
      continue;
    node = {};
    reset(id);
    if (!login) continue;
    node = {std::make_unique<ServerQuery>(loop_, *login), *login, primary};
    node.query->on_idle_close([this, id] { reset(id); });
  }
}

// A standby that restarts may accept reads before it has replayed as far as it had.
void WalSampler::reset(int node) {
  at(node).horizon = 0;
  positions_.publish(node, {});
}

// When to send the node's next query.
std::int64_t WalSampler::due(const Node& node, std::int64_t requested) const {
  const WalSample latest = history_.latest();
  if (node.failing) return node.sent_at + node.pause;
  const bool waits = node.horizon <= requested;
  if (node.primary && waits) return std::max(node.sent_at + period_, requested + 1);
  if (node.primary && unflushed_lsn_ != 0) return node.sent_at + kFlushPatience;
  if (node.primary) return INT64_MAX;
  if (!waits || node.horizon >= latest.sent_at) return node.sent_at + kIdlePeriod;
  if (node.sent_at <= latest.sent_at) return node.sent_at + 1;
  // The longer a standby has been lagging behind the last write, the less a delay matters.
  return node.sent_at + std::clamp((node.sent_at - latest.sent_at) / 8, period_, kLaggingPeriod);
}

void WalSampler::sample() {
  follow_nodes();
  const std::int64_t now = clock_ms();
  const std::int64_t requested = positions_.requested();
  period_ = now - positions_.awaited_at() < kIdlePeriod ? kBusyPeriod : kUnawaitedPeriod;
  for (int id = 0; std::cmp_less(id, nodes_.size()); ++id) {
    const Node& node = at(id);
    if (node.query == nullptr || node.query->busy() || due(node, requested) > now) continue;
    node.primary ? sample_primary(id, now) : sample_standby(id, now);
  }
  schedule(now, requested);
}

void WalSampler::schedule(std::int64_t now, std::int64_t requested) {
  std::int64_t next = now + kIdlePeriod;
  for (const Node& node : nodes_) {
    if (node.query != nullptr && !node.query->busy()) next = std::min(next, due(node, requested));
  }
  // During a stream of writes, polling is cheaper than a wake-up from every writer.
  if (now - requested < 2 * period_) next = std::min(next, now + period_);
  positions_.set_sleeping(next > now + period_);
  if (positions_.requested() != requested) next = std::min(next, now + period_);
  timer_.arm(Milliseconds(std::max<std::int64_t>(next - now, 1)));
}

void WalSampler::ask(int node, std::int64_t now, std::string sql,
                     void (WalSampler::*handler)(int, const SqlRow&)) {
  at(node).sent_at = now;
  at(node).query->ask(std::move(sql), kQueryTimeout, [=, this](const Result<SqlRows>& rows) {
    const bool failed = !rows || rows->size() != 1 || lsn_in(rows->front(), 0) == 0;
    if (!std::exchange(at(node).failing, failed) && failed)
      log::info("node {}: cannot read the WAL position, so reads after writes may stay on the "
                "primary: {}",
                node, rows ? "unexpected result" : rows.error().one_line());
    // A server that rejects the query will do so again, and logs each attempt.
    const bool rejected = !rows && rows.error().sqlstate != sqlstate::kConnectionFailure;
    at(node).pause = std::clamp(rejected ? 2 * at(node).pause : 0, kIdlePeriod, kLongestPause);
    failed ? reset(node) : (this->*handler)(node, rows->front());
    sample();
  });
}

void WalSampler::sample_primary(int node, std::int64_t now) {
  const bool flush = unflushed_lsn_ != 0 && now - unflushed_since_ >= kFlushPatience;
  ask(node, now,
      flush ? fmt::format(kFlushQuery, kPrimaryQuery, format_lsn(std::exchange(unflushed_lsn_, 0)))
            : kPrimaryQuery,
      &WalSampler::on_primary);
}

void WalSampler::sample_standby(int node, std::int64_t now) {
  ask(node, now, fmt::format(kStandbyQuery, kServerIdSql), &WalSampler::on_standby);
}

void WalSampler::on_primary(int node, const SqlRow& row) {
  constexpr std::size_t kColumns = 4;
  if (row.size() < kColumns) return;
  const std::string timeline = row[3].value_or("").substr(0, 8);
  const WalSample sample{
      at(node).sent_at,
      record_end(lsn_in(row, 0), std::strtoull(row[2].value_or("").c_str(), nullptr, 10)),
      static_cast<std::uint32_t>(std::strtoul(timeline.c_str(), nullptr, 16))};
  if (history_.size() > 0 && history_.latest().timeline != sample.timeline)
    timeline_changed_at_ = sample.sent_at;
  history_.add(sample);
  at(node).horizon = sample.sent_at;
  positions_.publish_primary(sample.lsn, sample.sent_at);

  const std::uint64_t flushed = lsn_in(row, 1);
  if (unflushed_lsn_ <= flushed) unflushed_lsn_ = 0;
  if (unflushed_lsn_ == 0 && sample.lsn > flushed && row.size() == kColumns) {
    unflushed_lsn_ = sample.lsn;
    unflushed_since_ = sample.sent_at;
  }
}

void WalSampler::on_standby(int node, const SqlRow& row) {
  Node& standby = at(node);
  const ServerId server = parse_server_id(row.back().value_or(""));
  if (std::exchange(standby.server, server) != server) {
    standby.horizon = 0;
    mapping_.server_reports().report(node, {server, true, standby.sent_at});
  }
  const std::uint64_t replayed = lsn_in(row, 0);
  const std::uint32_t timeline = timeline_of(node);
  standby.horizon = std::max(standby.horizon, history_.horizon(replayed, timeline));
  const bool follows = timeline >= history_.latest().timeline;
  positions_.publish(
      node, {standby.horizon, follows ? replayed : 0, standby.sent_at + kLifetime, server});
}

// Only a role with pg_read_all_stats can read a standby's timeline. Without it, a standby counts as
// following a new primary once it has been seen streaming after the change.
std::uint32_t WalSampler::timeline_of(int standby) const {
  shmem::Observation seen;
  if (!mapping_.observations().read(standby, seen)) return 0;
  if (seen.timeline != 0) return seen.timeline;
  const bool follows =
      timeline_changed_at_ == 0 || (seen.streams && seen.asked_at_ms > timeline_changed_at_);
  return follows ? history_.latest().timeline : 0;
}

} // namespace weir::health
