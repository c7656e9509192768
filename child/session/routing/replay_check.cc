#include "child/session/routing/replay_check.h"

#include <cstdlib>

#include "child/backend/client_sampler.h"
#include "common/base/lsn.h"

namespace weir::child {
namespace {

// All in microseconds.
constexpr std::int64_t kLeastProbeGap = 300;
constexpr std::int64_t kLongestProbeGap = 100'000;
constexpr std::int64_t kLagPerProbe = 4;
constexpr std::int64_t kFailedProbePause = 10'000'000;
constexpr std::int64_t kThresholdPeriod = 1'000'000;

// It needs no privilege, and does not depend on search_path. The control file shows a new timeline
// late, at the next restartpoint at worst. Until then, the server counts as behind unless a health
// check has reached it.
constexpr std::string_view kReplayQuery =
    "SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() END, "
    "greatest((pg_catalog.pg_control_checkpoint()).timeline_id, "
    "(pg_catalog.pg_control_recovery()).min_recovery_end_timeline), "
    "pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot())";

} // namespace

Step ReplayCheck::next(Backend& backend) {
  const auto retry_at = [this](std::int64_t time_us) {
    attempt_.on_awaits_replay(attempt_.drawn());
    return wait_.sleep(time_us);
  };
  attempt_.note_arrival();
  attempt_.set_early_read({});
  if (attempt_.target().reason == lb::Reason::BlockOnStandby) {
    // Router may move the transaction in a later pass, so the batch must not keep its node.
    attempt_.fix_writes(client_.services.resolver.epoch());
    attempt_.choose_again();
  }
  const std::int64_t now_us = client_.now_us();
  if (causal_.admits(backend)) return retry_at(now_us); // a sample has just arrived
  const PrimaryHistory& history = client_.services.cluster.primary_history();
  const lb::Visibility wanted = causal_.wanted_of(backend, attempt_.wanted());
  const shmem::Replay replay = history.replay_of(backend.replay);
  const lb::Lack lack = lb::lack_of(replay, backend.node(), wanted, lb::PrimaryOutage::None, 0);
  // Otherwise only a delay threshold is in doubt. No read waits for a server that exceeds it.
  const bool may_catch_up = lack != lb::Lack::Nothing;
  lb::StandbyOption option{backend.node(), may_catch_up ? lack : lb::Lack::EarlierRead};

  const std::int64_t sample_us =
      std::max(wanted.latest_us(), attempt_.arrived_at_us() - kThresholdPeriod);
  std::int64_t retry_at_us = backend.replay.next_probe_us;
  const bool needs_sample = history.sampled_at_us() <= sample_us;
  if (needs_sample) {
    const std::int64_t unanswered = request_sample(sample_us);
    option.wait = lb::wait_for_sample(unanswered);
    retry_at_us = now_us + std::clamp(unanswered / kLagPerProbe, kLeastProbeGap, kLongestProbeGap);
  } else if (retry_at_us <= now_us) {
    return Step::run(probe(backend));
  } else {
    // The lag so far is only a lower bound of the server's delay.
    const std::int64_t lag_us = (lack == lb::Lack::Write ? replay.writes : replay.flushes).lag_us;
    option.wait = std::max(
        {lb::expected_wait(replay, lack, wanted, now_us), lag_us * 2 / 3, retry_at_us - now_us});
  }
  const bool probe_has_failed = backend.replay.next_probe_us - now_us > kLongestProbeGap;
  const bool waits =
      needs_sample ? is_worth_waiting(option)
                   : may_catch_up && !prefers_other_standby(backend) && is_worth_waiting(option);
  if (waits && !probe_has_failed) return retry_at(retry_at_us);
  if (!needs_sample) backend.replay.lags_until_us = now_us + kThresholdPeriod;
  if (attempt_.is_read()) placer_.on_rejected(option);
  attempt_.reject_lagging(backend.node());
  return Step::Restart;
}

// No other node has the cursors or the time of a tied transaction.
bool ReplayCheck::is_worth_waiting(const lb::StandbyOption& option) const {
  constexpr std::int64_t kTiedPatience = 1'000'000;
  const std::int64_t waited = client_.now_us() - attempt_.arrived_at_us();
  return (attempt_.tied() && waited < kTiedPatience) || placer_.place(option).waits();
}

// causal_reads_timeout applies only if no standby has caught up, so the others are tried first.
bool ReplayCheck::prefers_other_standby(const Backend& backend) const {
  if (client_.config().causal_reads_timeout <= 0 ||
      attempt_.target().scope != lb::Scope::AnyReadable)
    return false;
  lb::NodeSet others =
      lb::eligible(client_.nodes(), lb::Candidates::Standbys) & ~attempt_.excluded();
  return lb::choose(client_.nodes(), others.reset(static_cast<std::size_t>(backend.node())), 0) >=
         0;
}

// Returns for how long this child has waited for a sample.
std::int64_t ReplayCheck::request_sample(std::int64_t after_us) const {
  Cluster& cluster = client_.services.cluster;
  const std::int64_t unanswered = cluster.primary_history().await(client_.now_us());
  if (!cluster.lacks_check_login()) {
    cluster.request_barrier(after_us);
  } else if (cluster.positions().primary_samples().wanted_us <= after_us ||
             unanswered > kLongestProbeGap) {
    client_.services.client_sampler.request(ClientSampler::Urgency::Now, client_.identity.key,
                                            client_.secret);
  }
  return unanswered;
}

SetupQueryPtr ReplayCheck::probe(Backend& backend) const {
  return setup_check(backend, {kReplayQuery}, [this, &backend](InternalResult& result) {
    on_probed(backend, result);
    return SetupOutcome::Continue;
  });
}

void ReplayCheck::on_probed(Backend& backend, const InternalResult& result) const {
  const std::int64_t now_us = client_.now_us();
  const bool has_row = !result.error && result.rows.size() == 1 && result.rows[0].size() == 3;
  const auto lsn = has_row ? parse_lsn(result.rows[0][0].value_or("")) : std::nullopt;
  ProbedReplay& server = backend.replay;
  if (!lsn) {
    server.next_probe_us = now_us + kFailedProbePause;
    client_.warn_once(fmt::format("replay\n{}", backend.node()),
                      "node {}: cannot read the WAL position on a pooled connection, so reads "
                      "that depend on it go elsewhere: {}",
                      backend.node(),
                      result.error ? result.error->one_line() : "its server is not a standby");
    return;
  }
  const auto timeline = std::strtoul(result.rows[0][1].value_or("").c_str(), nullptr, 10);
  const auto xmin = std::strtoull(result.rows[0][2].value_or("").c_str(), nullptr, 10);
  server = {*lsn, static_cast<std::uint32_t>(timeline), now_us, xmin};
  Cluster& cluster = client_.services.cluster;
  const shmem::NodeView& nodes = cluster.nodes();
  if (nodes.has(nodes.primary) &&
      server.timeline < nodes.at(nodes.primary).endpoint.server.timeline)
    server.timeline = std::max(server.timeline,
                               cluster.observation(backend.node()).timeline_of(backend.server_id));
  const PrimaryHistory& history = cluster.primary_history();
  if (cluster.lacks_check_login() && server.timeline < history.timeline())
    client_.warn_once(fmt::format("timeline\n{}\n{}", backend.node(), history.timeline()),
                      "node {}: the control file does not show timeline {} yet, so causal reads "
                      "avoid this standby; run CHECKPOINT on the primary and then on the standby, "
                      "or set sr_check_user",
                      backend.node(), history.timeline());
  const shmem::Replay replay = history.replay_of(server);
  server.next_probe_us =
      now_us + std::clamp(replay.writes.lag_us / kLagPerProbe, kLeastProbeGap, kLongestProbeGap);

  // Without a horizon, it lacks even the oldest position that this child knows.
  const std::int64_t lag_us = replay.flush_horizon_us != 0 ? now_us - replay.flush_horizon_us : -1;
  const shmem::ReplicationDelay delay{
      .bytes =
          static_cast<std::int64_t>(history.flushed() - std::min(history.flushed(), replay.lsn)),
      .microseconds = replay.flushes.lag_us != 0 ? lag_us : 0,
      .measured_at = client_.now_ms()};
  if (lb::judge_delay(delay, client_.policy().delay_limit(), delay.measured_at) ==
      lb::DelayVerdict::Within)
    server.within_threshold_until_us = now_us + kThresholdPeriod;
}

} // namespace weir::child
