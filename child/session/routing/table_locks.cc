#include "child/session/routing/table_locks.h"

#include <boost/container_hash/hash.hpp>

#include "common/base/ascii.h"

namespace weir::child {
namespace {

using Texts = std::span<const std::string>;

// A word that is only in a value costs a statement on the primary, and changes no result.
bool mentions(std::string_view sql, std::initializer_list<std::string_view> words) {
  const auto is_same = [](char text, char word) { return (text | 0x20) == (word | 0x20); };
  return std::ranges::any_of(words, [&](std::string_view word) {
    return std::search(sql.begin(), sql.end(), word.begin(), word.end(), is_same) != sql.end();
  });
}

bool is_savepoint(const std::string& sql) {
  return sql.starts_with("SAVEPOINT ");
}

bool may_change_names(const std::string& sql) {
  return !is_savepoint(sql) && !sql.starts_with("RELEASE ") &&
         mentions(sql, {"search_path", "schema", "role", "authorization", "reset", "u&"});
}

// ROLLBACK TO can remove the later texts, and could not undo them in the anchor.
Texts before_savepoints(Texts block) {
  return {block.begin(), std::ranges::find_if(block, is_savepoint)};
}

// Some frameworks set the same search path before each statement.
std::size_t meaning_of_names(Texts block) {
  std::size_t hash = 0;
  const std::string* last = nullptr;
  for (const std::string& sql : block) {
    if (!may_change_names(sql) || (last != nullptr && *last == sql)) continue;
    boost::hash_combine(hash, sql);
    last = &sql;
  }
  return hash;
}

// The anchor runs its texts as one query string, which has one encoding.
bool mixes_encodings(Texts block) {
  const auto may_set_encoding = [](auto& sql) { return mentions(sql, {"encoding", "names"}); };
  return !std::ranges::all_of(block, [](auto& sql) { return is_ascii(sql); }) &&
         std::ranges::any_of(block, may_set_encoding);
}

bool names_relations(const Resolution& text) {
  return std::ranges::any_of(text.facts->facts.statements,
                             [](const parser::Statement& one) { return !one.relations.empty(); });
}

// The anchor takes its snapshot with the locks, so it must have its modes by then.
bool changes_transaction(const SessionCore& core, const Batch& batch) {
  bool has_begun = !core.transaction.idle();
  return batch.any_executed([&](const parser::Statement& one) {
    if (is_begin(one) && !std::exchange(has_begun, true)) return false;
    const auto changes_names = [](auto& change) { return may_change_names(change.replay); };
    return is_begin(one) || one.kind == parser::StatementKind::SetTransaction ||
           std::ranges::any_of(one.sets, changes_names);
  });
}

} // namespace

MissingLocks missing_locks(const SessionCore& core, const RoutePlan& plan) {
  MissingLocks missing;
  const std::size_t meaning = meaning_of_names(core.state.block());
  plan.any_text([&](const Resolution& text) {
    for (const parser::Statement& statement : text.facts->facts.statements) {
      for (const parser::Name& name : statement.relations) {
        if (is_one_of(name.schema, "pg_catalog", "information_schema")) continue;
        const std::uint64_t key = boost::hash_value(std::tie(meaning, name.schema, name.name));
        const bool is_listed = std::ranges::count(missing, key, &MissingLock::key) > 0;
        if (!is_listed && !core.transaction.split().has_lock(key)) missing.push_back({&name, key});
      }
    }
    return false;
  });
  return missing;
}

bool can_lock(const SessionCore& core, const Batch& batch, const RoutePlan& plan) {
  if (plan.any_text([](const Resolution& text) { return text.resolved.locks_late; })) return false;
  if (!plan.any_text(names_relations)) return true;
  if (changes_transaction(core, batch)) return false;
  if (core.transaction.on_primary()) return true;
  const Texts block = core.state.block();
  const Texts lasting = before_savepoints(block);
  return std::ranges::none_of(block.subspan(lasting.size()), may_change_names) &&
         !mixes_encodings(lasting);
}

std::size_t texts_before_locks(Texts block) {
  const auto matters = [](const std::string& sql) {
    return sql.starts_with("SET TRANSACTION") || may_change_names(sql) ||
           mentions(sql, {"lock_timeout", "statement_timeout", "encoding", "names"});
  };
  std::size_t count = before_savepoints(block).size();
  while (count > 0 && !matters(block[count - 1])) --count;
  return count;
}

} // namespace weir::child
