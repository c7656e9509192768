#include "child/routing/quick_stage.h"

#include <algorithm>
#include <utility>

namespace weir::child {

using shmem::FactKind;

const lb::Missing& QuickStage::marker() {
  static const lb::Missing name{FactKind::PlainTable, ""};
  return name;
}

std::optional<std::string> QuickStage::begin(std::span<const lb::Missing> wanted,
                                             std::uint64_t base_epoch, bool has_marker) {
  if (has_marker) loaded_epoch_ = base_epoch;
  base_epoch_ = base_epoch;
  tables_ = loaded_epoch_ == base_epoch ? lb::QuickTables::Skip : lb::QuickTables::Load;
  const auto may_answer = [this](const lb::Missing& name) {
    return name.kind == FactKind::Relation ? tables_ == lb::QuickTables::Load
                                           : lb::may_be_builtin(name);
  };
  if (std::exchange(has_left_names_, false) || !std::ranges::all_of(wanted, may_answer))
    return std::nullopt;
  asked_.assign(wanted.begin(), wanted.end());
  return lb::quick_query(wanted, tables_);
}

QuickStage::Outcome QuickStage::finish(std::span<const lb::CatalogRow> rows) {
  Outcome outcome;
  auto facts = lb::parse_quick_rows(rows);
  if (facts) outcome.facts = std::move(*facts);
  for (const lb::CatalogFact& fact : outcome.facts) {
    lb::Missing name = fact.name;
    if (name.kind == FactKind::PlainTable) name.kind = FactKind::Relation;
    std::erase(asked_, name);
    outcome.answered.push_back(std::move(name));
  }
  has_left_names_ = !std::exchange(asked_, {}).empty();
  loaded_epoch_ = base_epoch_;
  if (facts && tables_ == lb::QuickTables::Load) {
    lb::CatalogFact& fact = outcome.facts.emplace_back();
    fact.name = marker();
    fact.schemas.emplace_back(); // a fact without one expires soon
    fact.dependencies = {fact.name.name};
  }
  return outcome;
}

} // namespace weir::child
