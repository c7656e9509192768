// Which statement a message or a batch counts as, for statistics, pool shares and limits.
#pragma once

#include "child/protocol/batch.h"
#include "parser/digest.h"

namespace weir::child {

// Its fingerprint is never 0. `facts` is null if the statement is unknown.
inline const parser::Digest& digest_of(const FactsPtr& facts) {
  const parser::Digest* digest =
      facts != nullptr ? &(facts->pattern != nullptr ? facts->pattern : facts)->digest : nullptr;
  if (digest != nullptr && digest->fingerprint != 0) return *digest;
  static const parser::Digest unknown = parser::describe_as("statement that was not analyzed");
  return unknown;
}

inline bool is_call(const BatchItem& item) {
  return item.executes() || item.what == Sent::FunctionCall;
}

// Bound values do not make another statement.
inline const FactsPtr& metered_facts(const BatchItem& item) {
  return item.statement != nullptr ? item.statement->facts : item.facts;
}

// False if it only begins a transaction or sets something.
inline bool does_work(const FactsPtr& facts) {
  using enum parser::StatementKind;
  const parser::Statement* only = only_statement(facts);
  return only == nullptr ||
         !is_one_of(only->kind, Begin, Savepoint, Release, Set, SetTransaction, Empty);
}

// The first statement that does work, or else the first. A Parse counts, because it takes locks.
inline const FactsPtr& main_facts(const Batch& batch) {
  static const FactsPtr unknown;
  const FactsPtr* first = nullptr;
  for (const BatchItem& item : batch.items) {
    const FactsPtr& facts = metered_facts(item);
    if (facts == nullptr) continue;
    if (does_work(facts)) return facts;
    if (first == nullptr) first = &facts;
  }
  return first != nullptr ? *first : unknown;
}

} // namespace weir::child
