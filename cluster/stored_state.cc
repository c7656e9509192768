#include "cluster/stored_state.h"

#include <filesystem>
#include <utility>

namespace weir::cluster {

StoredState::StoredState(const config::Config& config, NodeTableWriter& nodes, FailoverPause& pause)
    : file_(config.resolve_path(config.work_dir) + "/pgpool_status"), nodes_(nodes), pause_(pause) {
}

void StoredState::restore(const config::Config& config, bool discard) {
  without_nodes_ = config.backends.empty();
  if (without_nodes_) return;
  const std::string text = file_.read();
  // These describe the servers, so they are not discarded.
  if (may_describe(text, config.backends)) {
    synchronous_ = synchronous_in(text);
    own_list_ = own_list_in(text);
    list_holder_ = holder_in(text);
    primary_ = last_primary_in(text);
  }
  if (primary_) nodes_.remember(*primary_);
  if (discard) {
    save();
    return;
  }
  for (const int id : fenced_in(text, config.backends)) nodes_.fence(id, file_.path());
  for (const int id : detached_in(text, config.backends)) {
    if (!nodes_.view().at(id).fenced())
      nodes_.set_admin(id, shmem::NodeAdmin::Detached, file_.path());
  }
  for (const int id : outdated_in(text, config.backends)) nodes_.overtaken(id);
  const std::vector<std::int64_t> drains = drain_stamps_in(text, config.backends);
  for (int id = 0; std::cmp_less(id, drains.size()); ++id)
    nodes_.set_drain(id, {drains[static_cast<std::size_t>(id)], false});
  if (may_describe(text, config.backends)) pause_.merge(pause_stamp_in(text));
  nodes_.update(config);
}

bool StoredState::save(const SynchronousRecord& record) {
  if (record == synchronous_) return true;
  update_own_list();
  const SynchronousRecord before = std::exchange(synchronous_, record);
  if (save()) return true;
  synchronous_ = before;
  return false;
}

void StoredState::update_lost_primary() {
  const shmem::NodeView& view = nodes_.view();
  const std::vector<shmem::Observation> seen = nodes_.observations();
  for (int id = 0; id < view.count; ++id) {
    const shmem::Observation& lost = seen.at(static_cast<std::size_t>(id));
    if (server_name(view.at(id)) == primary_->server && lost.timeline == primary_->timeline)
      primary_->confirmed_lsn = std::max(primary_->confirmed_lsn, lost.replication.confirmed_lsn);
  }
  const RequiredWal& required = nodes_.required_wal();
  if (primary_->timeline == required.timeline) primary_->replicated_lsn = required.lsn;
}

// Each write of the file waits for the disk, so the positions are stored only now and then, and at
// once when the primary is lost.
void StoredState::update_primary() {
  constexpr std::chrono::seconds kPositionPeriod{5};
  const shmem::NodeView& view = nodes_.view();
  if (view.primary < 0 && primary_) update_lost_primary();
  if (view.primary < 0 || !all_checked(view) || nodes_.awaits_positions()) return;
  const std::vector<shmem::Observation> seen = nodes_.observations();
  const RequiredWal& required = nodes_.required_wal();
  LastPrimary now = last_primary(view, seen);
  if (now.timeline == 0) return;
  if (now.timeline == required.timeline) now.replicated_lsn = required.lsn;
  const bool has_same_timeline =
      primary_ && primary_->timeline == now.timeline && primary_->system == now.system;
  // After a restart, it may be a copy from before the stored position.
  const std::uint64_t lsn = seen.at(static_cast<std::size_t>(view.primary)).lsn;
  const bool is_same =
      has_same_timeline && (primary_->started_at == now.started_at ||
                            lsn >= std::max(primary_->confirmed_lsn, primary_->replicated_lsn));
  if (is_same) now.confirmed_lsn = std::max(now.confirmed_lsn, primary_->confirmed_lsn);
  const bool has_moved = is_same && (now.confirmed_lsn > primary_->confirmed_lsn ||
                                     now.replicated_lsn > primary_->replicated_lsn);
  if (is_same && (!has_moved || monotonic_now() < position_due_at_)) {
    now.confirmed_lsn = primary_->confirmed_lsn;
    now.replicated_lsn = primary_->replicated_lsn;
  } else {
    position_due_at_ = monotonic_now() + kPositionPeriod;
  }
  primary_ = std::move(now);
}

void StoredState::update_own_list() {
  const int primary = nodes_.view().primary;
  if (primary < 0 || synchronous_.set.timeline != 0) return;
  const shmem::Observation seen = nodes_.observations().at(static_cast<std::size_t>(primary));
  const std::string_view list = seen.replication.synchronous_list.view();
  // The set of another member can arrive after its list.
  if (seen.asked_at_ms == 0 || (!list.empty() && is_managed_list(list))) return;
  const bool is_whole = list.size() + 1 < seen.replication.synchronous_list.chars.size();
  own_list_ = seen.replication.list_is_altered && is_whole ? list : "";
}

bool StoredState::save() {
  const shmem::NodeView& view = nodes_.view();
  if (view.count == 0) return false;
  // The start creates the directory only if there are nodes, and a reload can add them.
  std::error_code ignored;
  if (std::exchange(without_nodes_, false))
    std::filesystem::create_directories(std::filesystem::path(file_.path()).parent_path(), ignored);
  update_primary();
  update_own_list();
  return file_.write(status_text(view) + history_text(primary_, pause_.stamp()) +
                     synchronous_text(synchronous_) + holder_text(list_holder_) +
                     own_list_text(own_list_));
}

} // namespace weir::cluster
