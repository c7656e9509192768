#include "cluster/synchronous/commit_proof.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/failover/failover_plan.h"

namespace weir::cluster {

bool CommitProof::covers(const shmem::Observation& standby) const {
  StandbyWal wal = wal_of(standby);
  // It streamed on this timeline when it was listed, and has restarted since.
  const bool is_listed = names.contains(std::string(standby.replication.name.view()));
  if (is_listed && standby.timeline_may_be_higher) wal.timeline = std::max(wal.timeline, timeline);
  return gap.empty() && would_keep(wal, timeline, lsn);
}

bool lacks_commits(std::uint64_t fork, std::uint64_t received, std::uint64_t confirmed) {
  constexpr std::uint64_t kWalPageBytes = 8192;
  const bool may_end_inside_record = received % kWalPageBytes == 0;
  return fork < confirmed || (fork < received && !may_end_inside_record);
}

CommitProof prove_commits(const SynchronousSet& set, std::uint32_t timeline,
                          const std::vector<shmem::Observation>& seen, std::int64_t fresh_since_ms,
                          std::span<const int> failed) {
  CommitProof proof{{}, false, set.names_on(timeline), timeline};
  StandbyNames unknown = proof.names;
  for (std::size_t id = 0; id < seen.size(); ++id) {
    const shmem::Observation& standby = seen[id];
    const std::string name(standby.replication.name.view());
    if (standby.in_recovery != 1 || !proof.names.contains(name)) continue;
    unknown.erase(name);
    proof.lsn = std::max(proof.lsn, standby.lsn);
    const bool has_final_position =
        standby.replication.knows_wal_end && std::ranges::count(failed, static_cast<int>(id)) > 0;
    if (standby.belief == shmem::Belief::Down && has_final_position) continue;
    if (standby.belief != shmem::Belief::Up) {
      proof.gap = fmt::format(
          "node {} is unavailable, and may be the only synchronous standby that has the latest commits",
          id);
      proof.is_pending = standby.belief != shmem::Belief::Down;
      return proof;
    }
    if (standby.asked_at_ms < fresh_since_ms || !standby.replication.knows_wal_end) {
      proof.gap = fmt::format("the WAL position of node {} is not known yet", id);
      proof.is_pending = true;
    }
  }
  if (!proof.names.empty() && unknown.empty()) return proof;
  proof.is_pending = false;
  proof.gap =
      unknown.empty()
          ? "no synchronous standby is known to have every acknowledged commit"
          : fmt::format(
                "the synchronous standby \"{}\" is unavailable, and may be the only one that has the latest commits",
                *unknown.begin());
  return proof;
}

int silent_confirmer(const std::vector<shmem::Observation>& seen, int primary) {
  const shmem::Observation& last = seen.at(static_cast<std::size_t>(primary));
  const SynchronousList list = parse_synchronous_list(last.replication.synchronous_list.view());
  if (list.required == 0 || !last.replication.commits_wait) return -1;
  std::vector<int> silent;
  int unheard = last.replication.confirming; // of those that the primary last reported as connected
  for (std::size_t id = 0; id < seen.size(); ++id) {
    const shmem::Observation& standby = seen[id];
    const bool may_be_standby =
        standby.in_recovery != 0 && standby.belief != shmem::Belief::Unknown;
    if (!may_be_standby || !list.matches(standby.replication.name.view())) continue;
    if (standby.belief != shmem::Belief::Up) {
      silent.push_back(static_cast<int>(id));
    } else if (!was_disconnected(standby, last)) {
      --unheard;
    }
  }
  return unheard >= list.required && std::ssize(silent) >= list.required ? silent.front() : -1;
}

} // namespace weir::cluster
