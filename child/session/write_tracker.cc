#include "child/session/write_tracker.h"

#include "child/routing/recent_tables.h"

namespace weir::child {

using lb::WriteKeeps;

void WriteTracker::on_sent(const Batch& batch, const RoutePlan& plan) {
  for (const RoutePlan::Entry& entry : plan.entries)
    add(entry.executed != nullptr ? *entry.executed : *entry.text, entry.executed != nullptr);
  if (batch.kind == Batch::Kind::Function ||
      batch.any([](auto& item) { return item.what == Sent::Execute && item.statement == nullptr; }))
    written_.add_everything();
}

void WriteTracker::add(const Resolution& text, bool executed) {
  const parser::StatementFacts& facts = text.facts->facts;
  switch (mode()) {
  case WriteKeeps::Transaction: return;
  case WriteKeeps::Nothing:
    if (text.effects.changes_catalog) written_.add_everything(); // no standby sees uncommitted DDL
    return;
  case WriteKeeps::Tables:
  case WriteKeeps::RecentTables:
    return lb::note_written(facts, text.resolved, executed, client_.policy().relations(), written_);
  default: break;
  }
  if (!(executed ? lb::execution_counts_as_write(facts, text.resolved)
                 : lb::counts_as_write(facts, text.resolved)))
    return;
  keeps_reads_ |= mode() == WriteKeeps::Everything;
  keeps_transactions_ =
      keeps_transactions_ || !transaction_.idle() || exchange_.begins_transaction();
}

void WriteTracker::publish() {
  if (idle()) return;
  if (mode() == WriteKeeps::RecentTables)
    RecentTables(client_.services).note(client_.identity.key.database, written_);
  if (exchange_.replies().exchanges() == 0 && !exchange_.replies().unsynced()) written_.clear();
}

std::optional<lb::Reason> WriteTracker::objection(const Resolution& text) const {
  const parser::StatementFacts& facts = text.facts->facts;
  if (mode() == WriteKeeps::RecentTables &&
      RecentTables(client_.services).meets(client_.identity.key.database, facts, text.resolved))
    return lb::Reason::RecentlyWritten;
  if (mode() == WriteKeeps::Tables && lb::reads_written(facts, text.resolved, written_))
    return lb::Reason::WrittenTable;
  return std::nullopt;
}

bool WriteTracker::allows_reads_aside() const {
  return mode() == WriteKeeps::Tables || (mode() == WriteKeeps::Nothing && !written_.everything());
}

} // namespace weir::child
