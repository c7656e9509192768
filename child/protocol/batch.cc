#include "child/protocol/batch.h"

#include <algorithm>

namespace weir::child {

bool Batch::has_execute() const {
  return std::any_of(items.begin(), items.end(),
                     [](const BatchItem& item) { return item.what == Sent::Execute; });
}

bool Batch::leaves_portal() const {
  for (auto item = items.rbegin(); item != items.rend() && item->what != Sent::Execute; ++item) {
    if (item->what == Sent::Bind) return true;
  }
  return false;
}

bool Batch::leaves_block_open() const {
  using parser::StatementKind;
  bool open = false;
  for (const BatchItem& item : items) {
    if (item.what != Sent::Query && item.what != Sent::Execute) continue;
    const parser::Entry* entry =
        item.statement != nullptr ? item.statement->facts.get() : item.facts.get();
    if (entry == nullptr) continue;
    for (const parser::Statement& statement : entry->facts.statements) {
      if (statement.kind == StatementKind::Begin) open = true;
      if (statement.kind == StatementKind::Commit || statement.kind == StatementKind::Rollback)
        open = open && statement.transaction.chain;
    }
  }
  return open;
}

void Batch::clear() {
  kind = Kind::None;
  end = End::Open;
  length = 0;
  items.clear();
  changes_reading = large_object = pattern = false;
  oversize = 0;
  oversize_portal.clear();
  oversize_statement.clear();
}

} // namespace weir::child
