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
  // The servers keep their lists, so this is not discarded.
  if (may_describe(text, config.backends)) synchronous_ = synchronous_in(text);
  if (discard) {
    save();
    return;
  }
  for (const int id : fenced_in(text, config.backends)) nodes_.fence(id, file_.path());
  for (const int id : detached_in(text, config.backends)) {
    if (!nodes_.view().nodes.at(static_cast<std::size_t>(id)).fenced())
      nodes_.set_admin(id, shmem::NodeAdmin::Detached, file_.path());
  }
  for (const int id : outdated_in(text, config.backends)) nodes_.overtaken(id);
  const std::vector<std::int64_t> drains = drain_stamps_in(text, config.backends);
  for (int id = 0; std::cmp_less(id, drains.size()); ++id)
    nodes_.set_drain(id, {drains[static_cast<std::size_t>(id)], false});
  if (may_describe(text, config.backends)) {
    pause_.merge(pause_stamp_in(text));
    primary_ = last_primary_in(text);
  }
  if (primary_) nodes_.remember(*primary_);
  nodes_.update(config);
}

bool StoredState::save(const SynchronousRecord& record) {
  if (record == synchronous_) return true;
  const SynchronousRecord before = std::exchange(synchronous_, record);
  if (save()) return true;
  synchronous_ = before;
  return false;
}

bool StoredState::save() {
  const shmem::NodeView& view = nodes_.view();
  if (view.count == 0) return false;
  // The start creates the directory only if there are nodes, and a reload can add them.
  std::error_code ignored;
  if (std::exchange(without_nodes_, false))
    std::filesystem::create_directories(std::filesystem::path(file_.path()).parent_path(), ignored);
  if (view.primary >= 0 && all_checked(view)) {
    LastPrimary now = last_primary(view, nodes_.observations());
    if (now.timeline != 0) primary_ = std::move(now);
  }
  return file_.write(status_text(view) + history_text(primary_, pause_.stamp()) +
                     synchronous_text(synchronous_));
}

} // namespace weir::cluster
