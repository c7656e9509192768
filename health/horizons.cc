#include "health/horizons.h"

#include <algorithm>

namespace weir::health {
namespace {

constexpr std::int64_t kMicroseconds = 1000;   // in a millisecond
constexpr std::int64_t kSampleLifetime = 3000; // ms

} // namespace

Horizons::Standby& Horizons::at(int node) {
  const auto index = static_cast<std::size_t>(node);
  if (index >= standbys_.size()) standbys_.resize(index + 1);
  return standbys_[index];
}

const Horizons::Standby& Horizons::at(int node) const {
  static const Standby unknown;
  return std::cmp_less(node, standbys_.size()) ? standbys_[static_cast<std::size_t>(node)]
                                               : unknown;
}

shmem::PrimaryPosition Horizons::on_primary(const PrimarySample& sample) {
  if (timeline() != sample.timeline || !sample.read_only)
    void_until_us_ = std::min(void_until_us_, sample.sent_at_us - 1);
  if (timeline() != 0 && timeline() != sample.timeline) {
    timeline_changed_at_us_ = sample.sent_at_us;
    synchronous_ = {};
  }
  flushed_ = sample.flushed;
  read_only_ = sample.read_only;
  last_primary_sample_us_ = sample.sent_at_us;
  const shmem::PrimaryPosition position = commits_.position_of(sample);
  // The standbys have answered in its place.
  if (sample.sent_at_us <= sampled_at_us()) return position;
  inserts_.add({sample.sent_at_us, sample.inserted, sample.timeline});
  flushes_.add(position);
  return position;
}

// A receiver also ends when the primary does, so only an answer of the primary shows that a
// standby has left.
void Horizons::on_synchronous(SynchronousStandbys synchronous, std::int64_t now_us) {
  constexpr std::int64_t kLongestSilence = 2'500'000;
  synchronous_ = std::move(synchronous);
  for (Standby& standby : standbys_) {
    if (now_us - standby.streamed_at_us > kLongestSilence) standby.facts.name.clear();
  }
}

void Horizons::on_streaming(int node, std::string name, std::int64_t now_us) {
  at(node).facts.name = std::move(name);
  at(node).streamed_at_us = now_us;
}

void Horizons::on_standby(int node, const ReplaySample& sample, ServerId server, bool promoted) {
  Standby& standby = at(node);
  if (standby.server != server) forget(node);
  // The first query may have been sent before the server had started.
  if (standby.facts.sample.sent_at_us != 0 && standby.running_since_us == 0)
    standby.running_since_us = sample.sent_at_us;
  measure_delays(standby, sample);
  standby.server = server;
  standby.facts.sample = sample;
  standby.facts.promoted = promoted;
}

void Horizons::measure_delays(Standby& standby, const ReplaySample& next) const {
  const ReplaySample& last = standby.facts.sample;
  if (last.sent_at_us == 0) return;
  const auto measure = [&](ReplayDelay& delay, std::int64_t lacked_since,
                           std::int64_t lacks_since) {
    if (lacked_since != 0 && lacks_since != lacked_since)
      delay.on_reached(lacked_since, last.sent_at_us, next.sent_at_us);
  };
  measure(standby.flush_delay, flushes_.lacks_since_us(last), flushes_.lacks_since_us(next));
  measure(standby.write_delay, lacks_write_since_us(last), lacks_write_since_us(next));
}

std::int64_t Horizons::least_delay_us() const {
  std::int64_t least = INT64_MAX;
  for (const Standby& standby : standbys_) {
    if (const std::int64_t sent_at_us = standby.facts.sample.sent_at_us; sent_at_us != 0)
      least = std::min(least, standby.flush_delay.at(sent_at_us));
  }
  return least != INT64_MAX ? least : 0;
}

void Horizons::forget(int node) {
  Standby& standby = at(node);
  standby = {.facts = {.sample = {}, .name = std::move(standby.facts.name)},
             .streamed_at_us = standby.streamed_at_us};
}

void Horizons::update(std::int64_t since_us) {
  outage_ = {};
  if (since_us != 0) follow_outage(since_us);
  const std::int64_t limit_us = unreplaced_at_us();
  for (Standby& standby : standbys_) {
    const ReplaySample& sample = standby.facts.sample;
    if (sample.sent_at_us == 0 || standby.facts.promoted) continue;
    standby.write_horizon_us =
        std::max(standby.write_horizon_us, inserts_.horizon(sample.replayed, sample.timeline));
    const std::int64_t horizon_us = std::min(flushes_.horizon_us(sample), limit_us);
    if (horizon_us > void_until_us_)
      standby.flush_horizon_us = std::max(standby.flush_horizon_us, horizon_us);
  }
}

// Until this time, no standby had taken the primary's place.
std::int64_t Horizons::unreplaced_at_us() const {
  std::int64_t time_us = INT64_MAX;
  if (!read_only_) return time_us;
  for (const Standby& standby : standbys_) {
    if (standby.facts.promoted) return 0;
    if (standby.facts.sample.sent_at_us != 0)
      time_us = std::min(time_us, standby.facts.sample.sent_at_us);
  }
  return time_us;
}

void Horizons::follow_outage(std::int64_t since_us) {
  std::vector<OutageStandby> standbys;
  standbys.reserve(standbys_.size());
  for (const Standby& standby : standbys_) standbys.push_back(standby.facts);
  const OutagePositions found = judge_outage(standbys, synchronous_, flushed_);
  if (found.at_us < since_us) return; // a standby has not answered since
  outage_ = found;
  if (!found.unmet_condition.empty() || found.at_us <= sampled_at_us()) return;
  const WalSample sample{found.at_us, found.known_end, timeline()};
  inserts_.add(sample);
  flushes_.add(sample);
}

shmem::Replay Horizons::replay(int node, std::int64_t asked_until_us) const {
  const Standby& standby = at(node);
  const ReplaySample& sample = standby.facts.sample;
  if (sample.sent_at_us == 0) return {};
  if (standby.facts.promoted) return {.flushes = {shmem::ReplayPace::kUnknownLag}};
  const std::int64_t lacked_until = std::max(sample.sent_at_us, asked_until_us);
  const auto pace = [&](std::int64_t lacks_since, const ReplayDelay& delay) {
    return shmem::ReplayPace{
        lacks_since != 0 ? std::max<std::int64_t>(lacked_until - lacks_since, 1) : 0,
        delay.at(sample.sent_at_us)};
  };
  const bool follows = sample.timeline >= timeline();
  const bool is_compared = outage_.at_us != 0 && follows;
  return {.write_horizon_us = standby.write_horizon_us,
          .flush_horizon_us = standby.flush_horizon_us,
          .lsn = follows ? sample.replayed : 0,
          .xmin = follows ? sample.xmin : 0,
          .expires_at = sample.sent_at_us / kMicroseconds + kSampleLifetime,
          .server = standby.server,
          .running_since_us = standby.running_since_us,
          .flushes = pace(flushes_.lacks_since_us(sample), standby.flush_delay),
          .writes = pace(lacks_write_since_us(sample), standby.write_delay),
          .complete_at_us = is_compared && sample.replayed >= outage_.known_end ? outage_.at_us : 0,
          .most_advanced = is_compared && sample.replayed >= outage_.most_replayed};
}

StandbyProgress Horizons::progress(int node, std::int64_t sent_at_us) const {
  const Standby& standby = at(node);
  return {.sent_at = sent_at_us,
          .flush_horizon = standby.flush_horizon_us,
          .write_horizon = standby.write_horizon_us,
          .lacks_since = flushes_.lacks_since_us(standby.facts.sample),
          .delay = standby.flush_delay.at(sent_at_us)};
}

} // namespace weir::health
