#include "child/session/routing/early_read.h"

#include "child/backend/client_sampler.h"
#include "common/base/lsn.h"
#include "common/wire/backend.h"

namespace weir::child {

using Stage = Attempt::Early::Stage;

void EarlyRead::before_send(const Backend& backend) {
  Cluster& cluster = client_.services.cluster;
  const shmem::Replay sampled = cluster.positions().standby(backend.node());
  const bool is_sampled_server = backend.server_id != 0 && backend.server_id == sampled.server &&
                                 sampled.expires_at > client_.now_ms();
  known_ = backend.replay;
  if (is_sampled_server && sampled.lsn != 0 && sampled.lsn >= known_.lsn)
    known_ = {
        .lsn = sampled.lsn, .timeline = cluster.primary_history().timeline(), .xmin = sampled.xmin};
  queried_ = known_;
  awaits_position_ = false;
  sent_at_us_ = client_.now_us();
  core_.attempt.set_early_read({Stage::Sent});
  if (cluster.lacks_check_login())
    client_.services.client_sampler.request(ClientSampler::Urgency::Now, client_.identity.key,
                                            client_.secret);
  await_sample();
}

bool EarlyRead::take_position_query() {
  const std::int64_t round_trip = client_.services.cluster.primary_history().least_duration_us();
  // The query does not tell the timeline.
  awaits_position_ =
      known_.lsn != 0 && client_.services.replay_queue.early_odds().wants_position(round_trip);
  return awaits_position_;
}

void EarlyRead::on_position(Backend& backend, Bytes row) {
  awaits_position_ = false;
  const auto cells = wire::parse_data_row(row);
  const bool is_whole = cells && cells->values.size() == 2;
  const auto lsn = is_whole ? parse_lsn(cells->values[0].value_or("")) : std::nullopt;
  if (!lsn) return client_.services.replay_queue.early_odds().on_query_failed();
  queried_ = {.lsn = *lsn,
              .timeline = known_.timeline,
              .probed_at_us = client_.now_us(),
              .xmin = parse_number<std::uint64_t>(cells->values[1].value_or("")).value_or(0)};
  queried_.within_threshold_until_us = backend.replay.within_threshold_until_us;
  backend.replay = queried_;
}

// Only health wakes the children.
void EarlyRead::await_sample() {
  constexpr std::int64_t kLeastGap = 100;
  constexpr std::int64_t kPollsPerSample = 16;
  ReplayQueue& queue = client_.services.replay_queue;
  if (!client_.services.cluster.lacks_check_login())
    return queue.wait(session_, core_.attempt.arrived_at_us(), ReplayQueue::Kind::Timed);
  const std::int64_t now_us = client_.now_us();
  queue.sleep(session_, now_us + std::max(kLeastGap, (now_us - sent_at_us_) / kPollsPerSample));
}

EarlyRead::Verdict EarlyRead::judge(const Backend& backend) const {
  // An ordinary wait holds no connection, and can end on the primary.
  constexpr std::int64_t kPatience = 100'000;
  Cluster& cluster = client_.services.cluster;
  const std::int64_t arrived_at_us = core_.attempt.arrived_at_us();
  // First, because health publishes it last.
  const bool is_published =
      cluster.lacks_check_login() || cluster.positions().sampled_at_us() > arrived_at_us;
  const PrimaryHistory& history = cluster.primary_history();
  if (!is_published || history.sampled_at_us() <= arrived_at_us) {
    const bool is_late = client_.now_us() - sent_at_us_ > kPatience + history.sample_duration_us();
    return is_late || cluster.positions().outage_since_us() != 0 ? Verdict::Stale
                                                                 : Verdict::Pending;
  }
  // admits() also knows whether the sampled server is still the primary.
  return has_sample(queried_) && causal_.admits(backend) ? Verdict::Current : Verdict::Stale;
}

bool EarlyRead::has_sample(const ProbedReplay& position) const {
  const PrimaryHistory& history = client_.services.cluster.primary_history();
  return history.replay_of(position).flush_horizon_us > core_.attempt.arrived_at_us();
}

bool EarlyRead::holds_reply(const Backend& backend) {
  if (core_.attempt.early_read().stage != Stage::Sent) return false;
  if (awaits_position_) return true; // it comes before the reply
  const Verdict verdict = judge(backend);
  if (verdict == Verdict::Pending) {
    await_sample();
    return true;
  }
  lb::EarlyOdds& odds = client_.services.replay_queue.early_odds();
  if (!has_sample(known_)) odds.on_position_outdated();
  if (verdict == Verdict::Current) {
    odds.on_passed();
  } else {
    odds.on_failed(client_.services.cluster.load().node(backend.node()).slowdown());
  }
  settle(verdict == Verdict::Current);
  return false;
}

void EarlyRead::on_cancel() {
  if (core_.attempt.early_read().stage != Stage::Sent) return;
  is_canceled_ = true;
  settle(false);
}

void EarlyRead::settle(bool is_current) {
  core_.attempt.set_early_read({});
  if (!is_current) core_.exchange.discard(Rerun::AfterWait);
}

} // namespace weir::child
