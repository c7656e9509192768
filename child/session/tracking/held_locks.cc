#include "child/session/tracking/held_locks.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxHeldLocks = 1024; // further ones are noted only when they are requested

// LOCK, TRUNCATE and ALTER TABLE. A rename of a view or partition changes no rows behind it.
bool reaches_other_tables(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Lock ||
         statement.body == parser::StatementKind::Update;
}

} // namespace

// With each batch, because others get the table before this client gets the reply to its COMMIT.
void HeldLocks::on_sent(const RoutePlan& plan) {
  if (!keys_.empty()) note_all();
  plan.any_statement([&](const parser::Statement& statement) {
    if (statement.locks_exclusively) add_statement(statement, plan);
    return false;
  });
}

void HeldLocks::add_statement(const parser::Statement& statement, const RoutePlan& plan) {
  // An earlier statement of the same exchange may have changed the path.
  const bool is_alone = core_.exchange.at_sync_point() && plan.entries.size() == 1 &&
                        plan.entries.front().text->facts->facts.statements.size() == 1;
  const auto path = client_.services.resolver.search_path(core_.parsing.id());
  add(lock_keys(client_.catalog(), statement, is_alone ? path : path.first(0)));
  if (!reaches_other_tables(statement) || unresolved_.size() >= kMaxHeldLocks) return;
  for (const parser::Name& name : statement.written_relations)
    unresolved_.emplace_back(name, core_.parsing.id());
  resolve();
}

void HeldLocks::add(const TableKeys& keys) {
  client_.services.recent_tables.note_locks({keys.data(), keys.size()});
  if (keys_.size() < kMaxHeldLocks) keys_.insert(keys_.end(), keys.begin(), keys.end());
}

void HeldLocks::resolve() {
  std::erase_if(unresolved_, [this](const auto& one) {
    const auto tables = client_.services.resolver.tables_behind(one.first, one.second);
    if (tables && !tables->all()) add(write_keys(client_.catalog(), *tables));
    return tables.has_value();
  });
}

void HeldLocks::note_all() {
  client_.services.recent_tables.note_locks(keys_);
  resolve();
}

} // namespace weir::child
