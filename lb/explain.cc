#include "lb/explain.h"

#include <algorithm>
#include <utility>

#include "analysis/judge.h"

namespace weir::lb {

std::vector<NameFact> explain_names(const parser::StatementFacts& facts, const ResolveInput& input,
                                    const Policy& policy, const shmem::CatalogView& catalog,
                                    std::size_t limit) {
  const Judge judge(input, policy, catalog);
  std::vector<NameFact> found;
  // Returns the row functions of a relation that it has added.
  const auto add = [&](NameUse use, const parser::Name& name) -> std::vector<std::string> {
    const auto is_same = [&](const NameFact& fact) { return fact.use == use && fact.name == name; };
    if (found.size() == limit || std::ranges::any_of(found, is_same)) return {};
    Judgement judgement = judge.judge(use, name);
    found.push_back({use, name, judgement.verdict, judgement.reason, judgement.cause});
    return std::move(judgement.row_functions);
  };
  const auto add_relation = [&](NameUse use, const parser::Name& name, const auto& fields) {
    for (const std::string& function : add(use, name)) {
      if (std::ranges::count(fields, parser::field_hash(function)) > 0)
        add(NameUse::Function, {{}, function});
    }
  };
  for (const parser::Statement& one : facts.statements) {
    for (const auto& name : one.relations) add_relation(NameUse::Read, name, one.fields);
    for (const auto& name : one.written_relations) add_relation(NameUse::Written, name, one.fields);
    for (const auto& name : one.functions) add(NameUse::Function, name);
    for (const auto& name : one.possible_calls) {
      const Judgement call = judge.judge(NameUse::Function, name);
      if (call.reason != Reason::UnknownFunction) add(NameUse::Function, name);
    }
    for (const auto& name : one.operators) add(NameUse::Operator, name);
    for (const auto& name : one.types) add(NameUse::Type, name);
  }
  return found;
}

std::string_view use_text(NameUse use) {
  switch (use) {
  case NameUse::Read: return "relation";
  case NameUse::Written: return "written relation";
  case NameUse::Function: return "function";
  case NameUse::Operator: return "operator";
  case NameUse::Type: return "type";
  case NameUse::EventTriggers: return "event triggers";
  case NameUse::AnyRelation: return "any relation";
  }
  return "name";
}

std::vector<std::string_view> explain_session(const SessionRouting& session) {
  std::vector<std::string_view> words;
  const auto add = [&](bool is, std::string_view text) {
    if (is) words.push_back(text);
  };
  add(session.transaction_status == 'T' && !session.block_on_standby,
      "a transaction is open on the primary");
  add(session.transaction_status == 'T' && session.block_on_standby,
      "a transaction is open on a standby");
  add(session.transaction_status == 'E', "the open transaction has failed");
  add(session.replication, "it is a replication connection");
  add(session.unsafe_encoding, "statements cannot be parsed safely in its client_encoding");
  add(session.nonstandard_strings, "standard_conforming_strings is off");
  add(session.may_have_temp, "it may have temporary objects");
  add(session.opaque_state, "it ran a statement with unknown effects on session state");
  add(session.open_cursor, "it has an open cursor");
  add(session.listening || session.shared_listening, "it is listening for notifications");
  add(session.advisory_locks, "it may hold an advisory lock");
  add(session.unusual_isolation,
      "its transactions may not be READ COMMITTED READ WRITE by default");
  add(session.serializable_default, "its transactions may be SERIALIZABLE by default");
  add(session.unverified_writes,
      "it wrote to a table whose triggers and defaults are not known yet");
  add(session.unverified_effects, "it used objects whose side effects are not known yet");
  add(session.pinned, "it is pinned to its primary connection");
  return words;
}

std::string_view scope_text(const Target& target) {
  switch (target.scope) {
  case Scope::Primary: return "primary";
  case Scope::AnyReadable: return target.prefer_standby ? "standby" : "any";
  case Scope::SameNode: return "same node";
  case Scope::Node: return "node";
  case Scope::Local: return "local";
  }
  return "primary";
}

} // namespace weir::lb
