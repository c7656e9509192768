#include "cluster/failover/fork_check.h"

#include <algorithm>

#include "cluster/server_setting.h"
#include "common/base/log.h"

namespace weir::cluster {

void ForkCheck::expect(NodeId target, std::uint64_t confirmed) {
  expected_ = {{}, cluster_.nodes.observations().at(target.index()).lsn, confirmed};
  for (const Replica& standby : cluster_.layout().replicas)
    expected_->standbys.push_back(standby.node);
}

void ForkCheck::update() {
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const auto has = [&](int node) { return cluster_.view().has(node); };
  if (has(unmarked_) && seen.at(NodeId(unmarked_).index()).replication.has_loss_mark)
    unmarked_ = -1;
  if (has(unmarked_) && retry_at_ && monotonic_now() >= *retry_at_) mark();
  if (!expected_) return;
  const auto promoted = std::ranges::find_if(expected_->standbys, [&](int node) {
    return has(node) && seen.at(NodeId(node).index()).in_recovery == 0;
  });
  if (promoted == expected_->standbys.end()) return;
  const shmem::Observation& primary = seen.at(NodeId(*promoted).index());
  // After a restart only its position is known, which is at or beyond the fork.
  const std::uint64_t fork = primary.promoted_at_lsn != 0 ? primary.promoted_at_lsn : primary.lsn;
  if (fork == 0) return;
  if (lacks_commits(fork, expected_->received, expected_->confirmed)) {
    log::warning("node {} was promoted without the last {} bytes of WAL that were confirmed",
                 *promoted, std::max(expected_->received, expected_->confirmed) - fork);
    unmarked_ = *promoted;
    timeline_ = primary.timeline;
    mark();
  }
  expected_.reset();
}

void ForkCheck::mark() {
  constexpr std::chrono::seconds kRetryPause{5};
  retry_at_.reset();
  marking_ = cluster_.new_query(unmarked_);
  marking_->ask(
      fmt::format("SELECT pg_catalog.pg_create_physical_replication_slot('pgweir_lost_{}')",
                  timeline_),
      kStatementLimit, [this, kRetryPause](const Result<SqlRows>& rows) {
        marking_->close();
        if (rows) return mark_error_.clear();
        retry_at_ = monotonic_now() + kRetryPause;
        mark_error_ = rows.error().message;
      });
}

std::string ForkCheck::loss() const {
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const auto marked = std::ranges::find_if(seen, [](const shmem::Observation& one) {
    return one.belief == shmem::Belief::Up && one.replication.has_loss_mark;
  });
  const auto node = marked != seen.end() ? marked - seen.begin() : unmarked_;
  if (node < 0) return {};
  if (marked == seen.end() && !mark_error_.empty())
    return fmt::format(
        "acknowledged commits are missing since the promotion of node {}. Copy the old primary's "
        "data before it rejoins, because the loss could not be recorded in a replication slot: {}",
        node, mark_error_);
  return fmt::format(
      "acknowledged commits are missing since the promotion of node {0}. Recover them from the old "
      "primary, and then drop the replication slot pgweir_lost_N on node {0}",
      node);
}

} // namespace weir::cluster
