#include "health/outage_positions.h"

#include <algorithm>
#include <string_view>

#include "common/pgclient/server_conninfo.h"

namespace weir::health {
namespace {

bool answers(const OutageStandby& standby) {
  return standby.sample.sent_at_us != 0 && !standby.promoted;
}

std::string_view unmet_condition(std::span<const OutageStandby> standbys,
                                 const SynchronousStandbys& synchronous, bool received_flushed) {
  // A silent standby may be the only one that confirmed a commit, or may have been promoted.
  const auto is_silent = [](const OutageStandby& one) {
    return !one.name.empty() && !answers(one);
  };
  const auto is_among_nodes = [&](const std::string& name) {
    return std::ranges::count(standbys, name, &OutageStandby::name) >=
           std::ranges::count(synchronous, name);
  };
  if (synchronous.empty())
    return "replication is not known to be synchronous (check synchronous_standby_names, "
           "synchronous_commit, and that sr_check_user has pg_monitor)";
  if (std::ranges::none_of(standbys, answers)) return "no standby responds";
  if (std::ranges::any_of(standbys, &OutageStandby::promoted)) return "a standby has been promoted";
  if (std::ranges::any_of(standbys, is_silent))
    return "a standby that was streaming does not respond";
  if (!std::ranges::all_of(synchronous, is_among_nodes))
    return "a synchronous standby is not among the streaming nodes";
  return received_flushed ? "" : "no standby has received all WAL that the primary had flushed";
}

} // namespace

OutagePositions judge_outage(std::span<const OutageStandby> standbys,
                             const SynchronousStandbys& synchronous, std::uint64_t flushed) {
  OutagePositions result;
  std::uint64_t most_received = 0;
  for (const OutageStandby& standby : standbys) {
    if (!answers(standby)) continue;
    const ReplaySample& sample = standby.sample;
    result.at_us =
        result.at_us == 0 ? sample.sent_at_us : std::min(result.at_us, sample.sent_at_us);
    result.most_replayed = std::max(result.most_replayed, sample.replayed);
    most_received = std::max({most_received, sample.received, sample.replayed});
  }
  result.known_end = std::max(most_received, flushed);
  // Less than `flushed` means that replication had stalled, or that the standby which confirmed the
  // last commits had left before the primary listed the others.
  result.unmet_condition = unmet_condition(standbys, synchronous, most_received >= flushed);
  return result;
}

std::string receiver_name(const std::string& conninfo) {
  constexpr std::size_t kLongestName = 63;
  std::string name;
  for (const auto& [keyword, value] : parse_server_conninfo(conninfo).value_or(ConninfoOptions{})) {
    if (keyword == "application_name" || (keyword == "fallback_application_name" && name.empty()))
      name = value;
  }
  return name.substr(0, kLongestName);
}

} // namespace weir::health
