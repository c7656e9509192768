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
  using enum parser::StatementKind;
  bool open = false;
  any_executed([&](const parser::Statement& statement) {
    if (statement.kind == Begin) open = true;
    if (is_one_of(statement.kind, Commit, Rollback)) open = open && statement.transaction.chain;
    return false;
  });
  return open;
}

bool Batch::ends_with_new_transaction() const {
  using enum parser::StatementKind;
  const bool is_whole = complete() && items.size() > (extended() ? 1U : 0U);
  if (!is_whole) return false;
  const BatchItem& item = items[items.size() - (extended() ? 2 : 1)]; // the last is the Sync
  if (!item.executes() || item.text_facts() == nullptr) return false;
  const auto& statements = item.text_facts()->facts.statements;
  const auto ends = [](const parser::Statement& one) {
    return is_one_of(one.kind, Commit, Rollback);
  };
  if (statements.empty()) return false;
  if (ends(statements.back())) return statements.back().transaction.chain;
  return is_begin(statements.back()) && statements.size() > 1 && ends(statements.end()[-2]);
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
