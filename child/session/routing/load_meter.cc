#include "child/session/routing/load_meter.h"

namespace weir::child {

std::uint64_t LoadMeter::read_key(const ClientContext& client, const Batch& batch) {
  using enum parser::StatementKind;
  if (!batch.complete()) return 0;
  std::uint64_t key = 0;
  bool reads = false;
  for (const BatchItem& item : batch.items) {
    if (!item.executes()) continue;
    const FactsPtr& facts = item.text_facts();
    if (facts == nullptr) return 0;
    for (const parser::Statement& one : facts->facts.statements) {
      if (!is_one_of(one.kind, Select, Execute, Begin, Set, Commit) || one.row_locks) return 0;
      reads |= is_one_of(one.kind, Select, Execute) && one.sets.empty();
    }
    key += read_key(client, item.statement != nullptr ? item.statement->facts : facts);
  }
  return reads ? key : 0;
}

void LoadMeter::start() {
  if (node_ == attempt_.node() || !client_.has_other_nodes()) return;
  stop();
  node_ = attempt_.node();
  // A statement that needs the primary may wait for locks or the disk on an idle server.
  const bool is_comparable =
      attempt_.target().scope != lb::Scope::Primary ||
      is_one_of(attempt_.target().cause, lb::Reason::NotReplayed, lb::Reason::LikelyWrite);
  key_ = is_comparable ? attempt_.read_key() : 0;
  started_at_us_ = client_.now_us();
  concurrency_ = client_.services.cluster.on_statement_start(node_);
  if (key_ != 0) client_.services.cluster.load().node(node_).on_read_start(started_at_us_);
}

void LoadMeter::on_answered() {
  if (node_ >= 0 && key_ != 0) {
    lb::ClusterLoad& load = client_.services.cluster.load();
    const std::int64_t now_us = client_.now_us();
    const std::int64_t time_us = now_us - started_at_us_;
    if (const std::int64_t usual_us = load.usual_times().add(key_, time_us, now_us); usual_us != 0)
      load.node(node_).on_read_end(time_us, usual_us, concurrency_, now_us);
  }
  stop();
}

void LoadMeter::stop() {
  if (node_ >= 0) client_.services.cluster.on_statement_end(std::exchange(node_, -1));
}

} // namespace weir::child
