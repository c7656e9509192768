#include "tools/rejoin/auto_rejoin.h"

#include <algorithm>

#include "tools/rejoin/report.h"

namespace weir::rejoin {

std::string reason_to_leave(const Peer& self, const std::vector<Address>& upstream,
                            const std::vector<Peer>& peers, const Verdict& verdict) {
  if (self.is_detached) return "an operator has detached this server";
  if (self.asked_to_follow == 0)
    return "pgweir has not requested a rejoin. It does so after 10 s, but not for a detached, "
           "drained, delayed or paused standby, while failover is paused, or under Patroni";
  if (verdict.kind != Verdict::Kind::Follow) return {};
  const Peer& primary = peers.at(verdict.primary);
  if (primary.history.back().id != self.asked_to_follow)
    return fmt::format("pgweir's primary is on timeline {}, and {} is not", self.asked_to_follow,
                       primary.address.text());
  const bool cascades = std::ranges::any_of(peers, [&](const Peer& peer) {
    return &peer != &primary && !peer.is_local && std::ranges::count(upstream, peer.address) > 0;
  });
  // On an earlier timeline, that other server is the old primary.
  if (self.state == Peer::State::Standby && cascades && self.history == primary.history)
    return "this standby follows another standby";
  return {};
}

Status check_free_space(const fs::path& data_directory, std::uint64_t segment_size) {
  for (const fs::path& place : {data_directory, data_directory / "pg_wal"}) {
    if (disk_of(place).available < segment_size)
      return refusal(fmt::format("the disk of {} is full", place.string()),
                     "Free some space there. Do not delete WAL files.");
  }
  return {};
}

std::chrono::seconds pause_after(std::uint64_t attempts) {
  constexpr std::uint64_t kMostDoublings = 6;
  const std::uint64_t doublings = std::clamp<std::uint64_t>(attempts, 1, kMostDoublings + 1) - 1;
  return std::min<std::chrono::seconds>(std::chrono::minutes(1U << doublings),
                                        std::chrono::hours(1));
}

Status AttemptLog::check_due() const {
  if (!exists()) return {};
  const auto age = std::chrono::floor<std::chrono::seconds>(fs::file_time_type::clock::now() -
                                                            fs::last_write_time(file_));
  const std::chrono::seconds left = pause_after(attempts()) - age;
  const bool clock_went_back = age < std::chrono::minutes(-1);
  if (left.count() <= 0 || clock_went_back) return {};
  const std::string text = read_text(file_);
  return failure(
      fmt::format("attempt {} has failed: {}", attempts(), text.substr(text.find('\n') + 1)),
      fmt::format("The next one begins in {} s. To try at once, run pgweir rejoin.", left.count()));
}

void AttemptLog::begin() const {
  write_text(file_, fmt::format("{}\nit was interrupted, or is still running", attempts() + 1));
}

void AttemptLog::end(const Status& outcome) const {
  if (outcome) return clear();
  write_text(file_, fmt::format("{}\n{}", attempts(), outcome.error().message));
}

} // namespace weir::rejoin
