#include "cluster/nodes/rival_primary.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>

namespace weir::cluster {
namespace {

using shmem::Observation;

const Observation& seen_of(const std::vector<Observation>& seen, int id) {
  return seen.at(static_cast<std::size_t>(id));
}

// -1 if several have the highest timeline, or if one is unknown.
int on_highest_timeline(const std::vector<int>& writable, const std::vector<Observation>& seen) {
  const auto timeline = [&](int id) { return seen_of(seen, id).timeline; };
  const int best = *std::ranges::max_element(writable, {}, timeline);
  const bool unique = std::ranges::count(writable, timeline(best), timeline) == 1;
  return unique && std::ranges::count(writable, 0U, timeline) == 0 ? best : -1;
}

// The real primary may answer later than a replaced one, or than a server that was promoted while
// pgweir was stopped.
bool may_have_rival(const shmem::NodeView& view, const std::vector<Observation>& seen, int only,
                    const Incumbent& incumbent) {
  if (incumbent.node < 0) return true;
  // If it was created again, the standbys have the data.
  const std::uint64_t system = seen_of(seen, only).system;
  if (system != 0 && incumbent.system != 0 && system != incumbent.system) return true;
  return only != incumbent.node && seen_of(seen, only).timeline > 1 &&
         !has_follower(view, seen, only);
}

} // namespace

std::string overtaken_reason(int node) {
  return fmt::format(
      "it lacks the commits of a newer primary or of a standby: start that primary, "
      "or stop this server and promote the standby. PROMOTE NODE {} FORCE loses them",
      node);
}

bool is_same_server(const Observation& a, const Observation& b) {
  return a.started_at != 0 && a.started_at == b.started_at && a.system == b.system &&
         a.in_recovery == b.in_recovery;
}

std::vector<int> without_aliases(std::vector<int> writable, const std::vector<Observation>& seen,
                                 int last_primary) {
  std::stable_partition(writable.begin(), writable.end(),
                        [&](int id) { return id == last_primary; });
  std::vector<int> distinct;
  for (const int id : writable) {
    const auto is_alias = [&](int of) {
      return is_same_server(seen_of(seen, id), seen_of(seen, of));
    };
    if (std::ranges::none_of(distinct, is_alias)) distinct.push_back(id);
  }
  return distinct;
}

int writer_endpoint(int primary, const std::vector<int>& writable,
                    const std::vector<Observation>& seen, const Incumbent& incumbent) {
  if (std::ranges::count(writable, primary) == 0) return primary;
  int best = primary;
  for (const int id : writable) {
    if (!is_same_server(seen_of(seen, id), seen_of(seen, primary))) continue;
    if (id == incumbent.first) return id;
    best = std::min(best, id);
  }
  return best;
}

bool has_follower(const shmem::NodeView& view, const std::vector<Observation>& seen, int node) {
  for (int id = 0; id < view.count; ++id) {
    const Observation& standby = seen_of(seen, id);
    const bool streams = standby.belief == shmem::Belief::Up && standby.streams;
    if (streams && standby.timeline != 0 && standby.timeline == seen_of(seen, node).timeline &&
        view.at(id).role == shmem::NodeRole::Standby)
      return true;
  }
  return false;
}

int choose_primary(const shmem::NodeView& view, const std::vector<int>& writable,
                   const std::vector<Observation>& seen, const Incumbent& incumbent) {
  if (writable.empty()) return -1;
  if (writable.size() == 1) {
    const bool must_wait =
        incumbent.awaits_checks && may_have_rival(view, seen, writable.front(), incumbent);
    return must_wait ? -1 : writable.front();
  }
  const bool contends = std::ranges::count(writable, incumbent.node) > 0;
  const bool never_left =
      contends && seen_of(seen, incumbent.node).started_at == incumbent.started_at;
  if (never_left && incumbent.watched) return incumbent.node;
  const int highest = on_highest_timeline(writable, seen);
  if (contends && highest == incumbent.node) return highest;
  if (incumbent.awaits_checks) return -1;

  std::vector<int> followed;
  std::ranges::copy_if(writable, std::back_inserter(followed),
                       [&](int id) { return has_follower(view, seen, id); });
  if (followed.size() == 1) {
    const int in_use = followed.front();
    const bool record_disagrees = never_left && in_use != incumbent.node;
    const bool timelines_disagree = in_use != incumbent.node && highest >= 0 && highest != in_use;
    return record_disagrees || timelines_disagree ? -1 : in_use;
  }
  if (never_left) return incumbent.node;
  return contends ? -1 : highest;
}

int find_rival(const shmem::NodeView& view, const std::vector<Observation>& seen) {
  if (view.primary < 0) return -1;
  const shmem::Node& primary = view.at(view.primary);
  const std::uint32_t timeline = seen_of(seen, view.primary).timeline;
  if (primary.always_primary || timeline == 0) return -1;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    const bool writable =
        node.role == shmem::NodeRole::Primary && seen_of(seen, id).belief == shmem::Belief::Up;
    if (id != view.primary && writable && node.admin == shmem::NodeAdmin::Ready &&
        seen_of(seen, id).timeline >= timeline &&
        !is_same_server(seen_of(seen, id), seen_of(seen, view.primary)))
      return id;
  }
  return -1;
}

bool has_all_commits(const Observation& rival, const Observation& primary) {
  // The insert position includes asynchronous commits that are not written yet.
  return rival.timeline > primary.timeline && primary.insert_lsn != 0 &&
         primary.insert_lsn <= rival.promoted_at_lsn;
}

} // namespace weir::cluster
