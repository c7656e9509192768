#include "analysis/judge.h"

#include <algorithm>
#include <array>
#include <bit>
#include <string>

#include "analysis/builtin.h"
#include "analysis/catalog/catalog_graph.h"
#include "analysis/catalog/function_effects.h"
#include "analysis/table_name.h"
#include "common/base/ascii.h"
#include "common/base/text.h"
#include "common/base/utf8.h"

namespace weir::lb {
namespace {

using parser::CodeEffects;
using parser::Effect;
using parser::Name;
using shmem::FactKind;

constexpr std::size_t kMaxNameBytes = 63; // the server cuts longer ones

Judgement doubt(Reason reason, Verification effect) {
  Judgement result;
  result.verdict = Verdict::Doubt;
  result.reason = reason;
  result.effect = effect;
  result.beyond = true;
  return result;
}

// Code that cannot be analyzed.
Judgement opaque(Reason reason, CodeEffects code) {
  Judgement result = doubt(reason, Verification::Opaque);
  result.code = std::move(code);
  result.reads.add_all();
  return result;
}

template <typename Visit> void for_each_line(std::string_view list, Visit visit) {
  while (!list.empty()) {
    const std::string_view line = take_until(list, '\n');
    if (!line.empty()) visit(line);
  }
}

// `homes`: the schemas in which the object that reaches these tables may be.
void add_tables(std::string_view list, std::span<const std::string_view> homes, TableSet& tables) {
  for_each_line(list, [&](std::string_view entry) {
    if (homes.empty() || has_schema(entry)) return tables.add(bare_name(entry));
    for (const std::string_view schema : homes) tables.add(table_in_schema(entry, schema));
  });
}

void add_reach(const shmem::Reach& reach, std::span<const std::string_view> homes,
               Judgement& result) {
  for_each_line(reach.parameters, [&](std::string_view name) { result.code.add_parameter(name); });
  for_each_line(reach.locals,
                [&](std::string_view name) { result.code.add_local_setting(std::string(name)); });
  add_tables(reach.tables_read, homes, result.reads);
  add_tables(reach.tables_written, homes, result.writes);
  result.code.add(CodeEffects(reach.effects));
  if (reach.reads_anywhere) result.reads.add_all();
  std::array<char, sizeof(parser::CustomSettings)> bytes{};
  reach.custom.copy(bytes.data(), bytes.size());
  result.code.add(std::bit_cast<parser::CustomSettings>(bytes));
}

Judgement ask() {
  Judgement result = doubt(Reason::CatalogPending, Verification::Unknown);
  result.reads.add_all();
  result.writes.add_all();
  result.verdict = Verdict::Unknown;
  result.must_ask = true;
  return result;
}

// Of two meanings of a name the worse counts, each in its own respect. The first doubt names the
// reason.
void add(Judgement& sum, const Judgement& one) {
  if (one.verdict == Verdict::Doubt && sum.verdict == Verdict::Plain) {
    sum.verdict = one.verdict;
    sum.reason = one.reason;
    sum.cause = one.cause;
  }
  if (sum.verdict == Verdict::Plain && sum.cause.empty()) sum.cause = one.cause;
  if (one.effect == Verification::Opaque) sum.effect = Verification::Opaque;
  sum.late = sum.late || one.late;
  sum.clock = sum.clock || one.clock;
  sum.varies = sum.varies || one.varies;
  sum.beyond = sum.beyond || one.beyond;
  sum.locks_late = sum.locks_late || one.locks_late;
  sum.user_defined = sum.user_defined || one.user_defined;
  sum.code.add(one.code);
  sum.reads.add(one.reads);
  sum.writes.add(one.writes);
  sum.row_functions.insert(sum.row_functions.end(), one.row_functions.begin(),
                           one.row_functions.end());
}

// A value of regclass and its kin is a name, looked up when the text runs: on every node the same,
// but for temporary objects.
Judgement names_objects() {
  Judgement result;
  result.late = true;
  result.reads.add_all();
  return result;
}

Judgement system_relation(std::string_view schema, std::string_view name, bool written) {
  Judgement result;
  // An UPDATE of pg_settings is a SET, by a rule.
  if (written && name == "pg_settings") return opaque(Reason::SystemCatalog, CodeEffects::probed());
  if (!system_relation_is_plain(schema, name))
    result = doubt(Reason::SystemCatalog, Verification::Harmless);
  result.late = true;
  result.beyond = true;
  result.reads.add_all();
  if (written) result.writes.add_all();
  return result;
}

// Their arguments or default_text_search_config may name a user's configuration or dictionary.
bool uses_text_search_objects(std::string_view function) {
  return function.ends_with("to_tsvector") || function.ends_with("to_tsquery") ||
         function.starts_with("ts_");
}

Judgement own_function(std::string_view name) {
  const BuiltinFunction kind = builtin_function(name);
  Judgement result;
  if (kind != BuiltinFunction::Harmless)
    result = doubt(Reason::VolatileFunction, Verification::Harmless);
  if (kind == BuiltinFunction::OpaqueEffect) result.effect = Verification::Opaque;
  result.code = builtin_effects(name, true);
  result.code.remove(Effect::CallsCurrval); // a statement's own calls are found by their names
  result.late = looks_names_up(name);
  result.varies = is_random(name);
  result.user_defined = uses_text_search_objects(name);
  result.beyond = result.late || result.effect == Verification::Opaque;
  if (result.late) result.reads.add_all();
  return result;
}

// The query cache needs such settings for its key, whatever read_only_function_list says. Code that
// cannot be analyzed has OutlivesReset too, and for that the list is believed.
bool visibly_sets_parameters(const CodeEffects& code) {
  return code.has(Effect::ChangesTransaction, Effect::ChangesSession) &&
         !code.has(Effect::OutlivesReset);
}

// The effects that a read on a standby can have.
CodeEffects of_plain_read(const CodeEffects& code) {
  CodeEffects rest(code.bits() & CodeEffects::of(Effect::Excused, Effect::FoldsSetting).bits());
  rest.add(code.custom());
  return rest;
}

// `schemas` is a SchemaFact::schema.
bool includes_schema(std::string_view schemas, const std::string& schema) {
  using shmem::kSchemaSeparator;
  if (!schemas.starts_with(kSchemaSeparator)) return schemas == schema;
  return schemas.find(kSchemaSeparator + schema + kSchemaSeparator) != std::string_view::npos;
}

bool in_system_schema(std::string_view schema) {
  return schema == "pg_catalog" || schema == "information_schema" || schema.starts_with("pg_toast");
}

} // namespace

Judgement Judge::judge(NameUse use, const Name& name) const {
  switch (use) {
  case NameUse::Read:
  case NameUse::Written: return relation(name, use == NameUse::Written);
  case NameUse::Function: return function(name);
  case NameUse::Operator: return operator_(name);
  case NameUse::Type: return type(name);
  case NameUse::EventTriggers: return pseudo_function(kEventTriggers);
  case NameUse::AnyRelation: return pseudo_function(kAnyRelation);
  }
  return opaque(Reason::UnknownRelation, CodeEffects::unknown_sql());
}

// The server would look for another name than the catalogue is asked for.
bool Judge::cannot_ask(const Name& name) const {
  if (name.name.empty() || name.name.size() > kMaxNameBytes || name.schema.size() > kMaxNameBytes)
    return true;
  if (is_ascii(name.name) && is_ascii(name.schema)) return false;
  // One name that the server cannot read would make the question fail for all the others asked with
  // it.
  return input_.foreign_encoding || !is_valid_utf8(name.name) || !is_valid_utf8(name.schema);
}

// True if an object of SCHEMA may be what NAME means. Every schema of the path counts, not only the
// first that has the name: the server skips those that the user may not use. An empty SCHEMA stands
// for any.
bool Judge::may_mean(const Name& name, std::string_view schema) const {
  if (schema.empty()) return true;
  if (!name.schema.empty()) return includes_schema(schema, name.schema);
  if (!input_.search_path_known || schema == "pg_catalog") return true;
  return std::ranges::any_of(input_.search_path,
                             [&](const std::string& one) { return includes_schema(schema, one); });
}

bool Judge::on_path(std::string_view schema) const {
  const auto& path = input_.search_path;
  return !input_.search_path_known || std::find(path.begin(), path.end(), schema) != path.end();
}

Judge::Homes Judge::homes_of(const Name& name, const shmem::CatalogAnswer& answer,
                             const shmem::SchemaFact& fact) const {
  // A name that only one schema has stays bare, which takes fewer entries of shmem::RecentWrites.
  const bool unique =
      answer.schemas.size() == 1 && !fact.schema.starts_with(shmem::kSchemaSeparator);
  if (unique || fact.schema.empty()) return {};
  if (!name.schema.empty()) return {name.schema};
  Homes homes;
  if (!input_.search_path_known) return homes;
  for (const std::string& schema : input_.search_path) {
    if (includes_schema(fact.schema, schema)) homes.emplace_back(schema);
  }
  return homes;
}

Judgement Judge::user_fact(const shmem::SchemaFact& fact, Reason reason, const Homes& homes) const {
  bool plain = fact.plain;
  bool quiet = fact.plain || fact.quiet;
  for_each_line(fact.path_doubts, [&](std::string_view line) {
    if (!on_path(line.substr(1))) return;
    plain = false;
    quiet = quiet && line.front() == 'q';
  });
  Judgement result;
  if (!plain) result = doubt(reason, quiet ? Verification::Harmless : Verification::Opaque);
  if (!plain || CodeEffects(fact.on_use.effects).has(Effect::FoldsSetting))
    result.cause = fact.cause;
  result.late = fact.late;
  result.clock = fact.tells_time;
  result.locks_late = fact.locks_late;
  result.varies = fact.varies;
  result.user_defined = true;
  result.beyond = true;
  add_reach(fact.on_use, homes, result);
  if (!fact.on_use.known) result.reads.add_all();
  if (!fact.on_use.known && !quiet) result.code = CodeEffects::unknown_sql();
  if (plain) { // the rest of its reach needs another search path
    result.code = of_plain_read(result.code);
    result.writes = {};
  }
  return result;
}

Judgement Judge::user_relation(const shmem::SchemaFact& fact, const std::string& name, bool written,
                               const Homes& homes) const {
  Judgement result = user_fact(fact, Reason::NotPlainRelation, homes);
  // An unlogged table, say, is no thing for a standby but runs nothing.
  if (fact.plain_to_write) result.effect = Verification::Harmless;
  if (fact.plain_to_write && !fact.on_use.known) result.code = {};
  result.beyond = written ? !fact.writes_itself : !fact.reads_itself;
  for_each_line(fact.row_functions,
                [&](std::string_view one) { result.row_functions.emplace_back(one); });
  if (!written) return result;
  if (!fact.plain_to_write) result.effect = Verification::Opaque;
  add_reach(fact.on_write, homes, result);
  if (fact.on_write.known) return result;
  result.writes.add(name);
  if (!fact.draws_nothing) result.code.add(Effect::CallsNextval, Effect::CallsCurrval);
  if (!fact.plain_to_write) result.code.add(CodeEffects::unknown_sql());
  return result;
}

Judgement Judge::relation(const Name& name, bool written) const {
  // Whether it is there the session knows, and what runs with it was told when it was made.
  if (name.schema.starts_with("pg_temp")) return doubt(Reason::TempObjects, Verification::Unknown);
  if (in_system_schema(name.schema)) return system_relation(name.schema, name.name, written);
  if (cannot_ask(name)) return opaque(encoding_or(Reason::UnknownRelation), CodeEffects::probed());
  shmem::CatalogAnswer answer = catalog_.find(input_.database, FactKind::Relation, name.name);
  if (answer.known == shmem::Known::Unknown && !written)
    answer = catalog_.find(input_.database, FactKind::PlainTable, name.name);
  if (answer.known == shmem::Known::Unknown) return ask();
  bool found = false;
  Judgement result;
  for (const shmem::SchemaFact& fact : answer.schemas) {
    if (!may_mean(name, fact.schema)) continue;
    found = true;
    if (fact.builtin || in_system_schema(fact.schema)) {
      add(result, system_relation(fact.schema, name.name, written));
      continue;
    }
    add(result, user_relation(fact, name.name, written, homes_of(name, answer, fact)));
  }
  // Made by an open transaction, temporary, or a mistake: the primary says which.
  if (found) return result;
  result = doubt(Reason::UnknownRelation, Verification::Unknown);
  (written ? result.writes : result.reads).add(name.name);
  return result;
}

Judgement Judge::function(const Name& name) const {
  const FunctionListing listing = policy_.function_listing(name.schema, name.name);
  if (listing == FunctionListing::ReadOnly) {
    Judgement listed;
    listed.late = true;
    // Believed to write nothing; whether it tells the time is found out.
    const Judgement known = function_by_catalog(name);
    // A setting would stay on the standby, and be missing when the transaction moves (rule 46).
    if (known.must_ask || known.code.has(Effect::SetsParameter)) return known;
    if (policy_.caches_results() && visibly_sets_parameters(known.code)) return known;
    listed.code = of_plain_read(known.code);
    if (!known.code.is_quiet()) listed.code.add(Effect::Excused);
    listed.clock = known.clock;
    listed.varies = known.varies || known.verdict != Verdict::Plain;
    listed.beyond = true;
    listed.reads = known.reads;
    listed.user_defined = true;
    return listed;
  }
  Judgement result = function_by_catalog(name);
  if (listing == FunctionListing::Write) {
    result.verdict = Verdict::Doubt;
    result.reason = Reason::WriteFunctionList;
  }
  return result;
}

Judgement Judge::function_by_catalog(const Name& name) const {
  if (name.schema.starts_with("pg_temp"))
    return opaque(Reason::TempObjects, CodeEffects::unknown_sql());
  if (cannot_ask(name)) return opaque(encoding_or(Reason::UnknownFunction), CodeEffects::probed());
  const shmem::CatalogAnswer answer = catalog_.find(input_.database, FactKind::Function, name.name);
  if (answer.known == shmem::Known::Unknown) return ask();
  bool found = false;
  Judgement result;
  for (const shmem::SchemaFact& fact : answer.schemas) {
    if (!may_mean(name, fact.schema)) continue;
    found = true;
    if (fact.builtin) {
      add(result, own_function(name.name));
    } else {
      add(result, user_fact(fact, Reason::UserFunction, homes_of(name, answer, fact)));
    }
  }
  if (found || (name.schema.empty() && is_newer_syntax(name.name))) return result;
  result = doubt(Reason::UnknownFunction, Verification::Unknown);
  result.code.add(Effect::WritesAnywhere); // it may be newer than the lookup
  return result;
}

// Of an operator or a type. Those of PostgreSQL itself are harmless.
Judgement Judge::user_objects(FactKind kind, const Name& name, Reason reason) const {
  const shmem::CatalogAnswer answer = catalog_.find(input_.database, kind, name.name);
  if (answer.known == shmem::Known::Unknown) return ask();
  bool found = false;
  Judgement result;
  for (const shmem::SchemaFact& fact : answer.schemas) {
    if (!may_mean(name, fact.schema)) continue;
    found = true;
    if (!fact.builtin) add(result, user_fact(fact, reason));
  }
  if (!found) return doubt(reason, Verification::Unknown);
  if (kind == FactKind::Type && builtin_type(name.name) == BuiltinType::ObjectName)
    add(result, names_objects());
  return result;
}

Judgement Judge::operator_(const Name& name) const {
  if (cannot_ask(name)) return opaque(Reason::UserOperator, CodeEffects::probed());
  return user_objects(FactKind::Operator, name, Reason::UserOperator);
}

// pg_catalog is searched before all others unless the path says otherwise.
bool Judge::catalog_first(const Name& name) const {
  if (name.schema == "pg_catalog") return true;
  if (!name.schema.empty() || !input_.search_path_known) return false;
  const auto& path = input_.search_path;
  const auto listed = std::find(path.begin(), path.end(), "pg_catalog");
  return listed == path.end() || listed == path.begin();
}

Judgement Judge::type(const Name& written_name) const {
  Name name = written_name;
  while (name.name.ends_with("[]")) name.name.resize(name.name.size() - 2);
  if (catalog_first(name)) {
    const BuiltinType builtin = builtin_type(name.name);
    if (builtin == BuiltinType::Ordinary) return {};
    if (builtin == BuiltinType::ObjectName) return names_objects();
  }
  if (name.schema.starts_with("pg_temp"))
    return opaque(Reason::TempObjects, CodeEffects::unknown_sql());
  if (cannot_ask(name)) return opaque(encoding_or(Reason::UserType), CodeEffects::probed());
  return user_objects(FactKind::Type, name, Reason::UserType);
}

Judgement Judge::pseudo_function(std::string_view name) const {
  const shmem::CatalogAnswer answer = catalog_.find(input_.database, FactKind::Function, name);
  if (answer.known == shmem::Known::Unknown) return ask();
  Judgement result;
  for (const shmem::SchemaFact& fact : answer.schemas)
    add(result, user_fact(fact, Reason::UserFunction));
  return result;
}

} // namespace weir::lb
