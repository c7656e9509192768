#include "analysis/resolve.h"
#include "analysis/builtin.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "analysis/catalog/catalog_graph.h"
#include "analysis/judge.h"
#include "analysis/object_relations.h"
#include "analysis/table_name.h"

namespace weir::lb {
namespace {

using parser::Effect;
using parser::Name;
using parser::Statement;
using parser::StatementKind;
using shmem::FactKind;

constexpr std::size_t kMaxNames = 400; // different ones, of one text

FactKind fact_kind(NameUse use) {
  switch (use) {
  case NameUse::Read:
  case NameUse::Written: return FactKind::Relation;
  case NameUse::Function:
  case NameUse::AnyRelation:
  case NameUse::EventTriggers: return FactKind::Function;
  case NameUse::Operator: return FactKind::Operator;
  case NameUse::Type: return FactKind::Type;
  }
  return FactKind::Relation;
}

// The name of which the catalogue must be asked to judge USE of NAME.
void add_missing_of(std::vector<Missing>& missing, NameUse use, const Name& name) {
  std::string_view base = use == NameUse::AnyRelation ? kAnyRelation : std::string_view(name.name);
  while (use == NameUse::Type && base.ends_with("[]")) base.remove_suffix(2);
  parser::add_once(missing, Missing{fact_kind(use), std::string(base)});
}

// Does the statement run what stands behind the relations that it names as read: views, policies?
// DDL names them, and ones that do not exist yet, without reading them, unless it is CREATE TABLE
// AS; other utility commands switch user code off or name other things.
bool runs_read_code(const Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Ddl: return statement.select_into;
  case StatementKind::OtherWrite:
  case StatementKind::Lock:
  case StatementKind::Vacuum: return false;
  default: return true;
  }
}

// Does the statement run triggers and defaults of the relations that it names as written?
bool runs_write_code(const Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Ddl: return statement.body == StatementKind::Update;
  case StatementKind::Lock:
  case StatementKind::Vacuum: return false;
  case StatementKind::Select: return !statement.select_into || statement.modifying_cte;
  default: return true;
  }
}

// The statement may write more than its names show.
bool writes_anywhere(const Statement& statement) {
  using enum StatementKind;
  if (statement.code.has(Effect::WritesAnywhere)) return true;
  if (statement.makes_only_temp()) return false;
  if (statement.temp_use == parser::TempUse::Routine) return false;
  const StatementKind kind = statement.kind;
  return statement.select_into || (kind == Unknown && !statement.guessed) || kind == TwoPhase ||
         kind == Ddl || kind == OtherWrite || kind == Vacuum;
}

bool may_write(const Judgement& judgement) {
  return !judgement.writes.empty() || judgement.code.has(Effect::WritesAnywhere);
}

// A guessed name that does not exist runs nothing.
const Judgement& judge_use(JudgementSource& source, const Unverified& use) {
  static const Judgement nothing;
  const Judgement& judgement = source.judge(use.use, use.name);
  const bool absent = judgement.effect == Verification::Unknown && !judgement.must_ask;
  return absent && use.guessed ? nothing : judgement;
}

class FreshJudgements final : public JudgementSource {
public:
  explicit FreshJudgements(const Judge& judge) : judge_(judge) {}
  const Judgement& judge(NameUse use, const Name& name) override {
    return last_ = judge_.judge(use, name);
  }

private:
  Judge judge_;
  Judgement last_;
};

bool only_sets_locals(const Unverified& use, const Judgement& judgement) {
  if (use.use != NameUse::Function) return false;
  if (judgement.reason == Reason::UserFunction) return judgement.code.only_sets_locals();
  // The statement's own code says what this call sets.
  return judgement.reason == Reason::VolatileFunction && use.name.name == "set_config" &&
         !judgement.user_defined;
}

class Resolver {
public:
  Resolver(const ObjectLists& policy, JudgementSource& source, bool fields_known)
      : source_(source), policy_(policy), relations_(policy.relations()),
        fields_known_(fields_known) {
    out_.verdict = Verdict::Plain;
    out_.reason = Reason::PlainRead;
  }

  void add(const Statement& statement) {
    statement_ = &statement;
    if (statement.code.has(Effect::OutlivesReset) && !statement.code.has(Effect::UnknownParameters))
      out_.outlives_reset = true;
    own_code_.add(statement.code);
    has_other_doubt_ |= statement.opaque_effects && !statement.code.only_sets_locals();
    out_.code.add(statement.code.custom());
    for (const parser::SetChange& change : statement.sets)
      out_.code.add_local_parameter(change.parameter);
    if (writes_anywhere(statement)) out_.writes.add_all();
    const bool ddl = statement.kind == StatementKind::Ddl;
    // What will run with a temporary relation, a view's query say, is looked at when it is made:
    // nothing tells later.
    const bool temp = statement.makes_only_temp();
    if (temp || runs_read_code(statement)) {
      for (const Name& name : statement.relations) use(NameUse::Read, name);
    }
    for (const Name& name : statement.functions) use(NameUse::Function, name);
    for (const Name& name : statement.possible_calls) use({NameUse::Function, name, true});
    for (const Name& name : statement.operators) use(NameUse::Operator, name);
    // Other DDL names types without running their code.
    if (temp || !ddl || runs_write_code(statement)) {
      for (const Name& name : statement.types) use(NameUse::Type, name);
    }
    if (runs_write_code(statement)) {
      for (const Name& name : statement.written_relations) use(NameUse::Written, name);
    }
    if (ddl || statement.select_into || statement.code.has(Effect::RunsDdl))
      use(NameUse::EventTriggers, Name{});
    if (statement.code.has(Effect::AnyRelation)) use(NameUse::AnyRelation, Name{});
  }

  Resolved take() {
    if (has_other_doubt_) return std::move(out_);
    own_code_.add(out_.code);
    if (own_code_.only_sets_locals() && out_.writes.empty()) out_.only_locals = own_code_.locals();
    return std::move(out_);
  }

private:
  void use(NameUse use, const Name& name) { this->use({use, name, statement_->guessed}); }

  void use(const Unverified& entry) {
    const NameUse use = entry.use;
    const Name& name = entry.name;
    if (std::ranges::find(names_, entry) == names_.end()) {
      if (names_.size() == kMaxNames) return note_too_many();
      names_.push_back(entry);
    }
    const Judgement& judgement = judge_use(source_, entry);
    if (judgement.verdict == Verdict::Doubt) note_doubt(judgement.reason);
    has_other_doubt_ |= judgement.verdict != Verdict::Plain && !only_sets_locals(entry, judgement);
    if (judgement.verdict == Verdict::Unknown && out_.verdict == Verdict::Plain) {
      out_.verdict = Verdict::Unknown;
      out_.reason = judgement.reason;
    }
    if (judgement.must_ask) add_missing_of(out_.missing, use, name);
    // By its name alone: when the catalogue has told what it means, the lock has been taken.
    if (use == NameUse::Function && builtin_function(name.name) == BuiltinFunction::SessionLock)
      out_.session_locks = true;
    if (use == NameUse::Function && outlives_reset(name.name)) out_.outlives_reset = true;
    out_.transaction_locks |= use == NameUse::Function && takes_transaction_lock(name.name);
    if (judgement.late) out_.late_names = true;
    if (judgement.clock) out_.tells_time = true;
    if (judgement.locks_late) out_.locks_late = true;
    note_code(use, judgement);
    note_reach(use, name, judgement);
    if (out_.cacheability.bar == CacheBar::None) note_cacheability(use, name, judgement);
    if (judgement.effect == Verification::Unknown) parser::add_once(out_.unverified, entry);
    // A copy, because the judgement does not outlive the next one.
    const std::vector<std::string> row_functions = judgement.row_functions;
    for (const std::string& function : row_functions) {
      if (!fields_known_ ||
          std::ranges::count(statement_->fields, parser::field_hash(function)) > 0)
        this->use(NameUse::Function, Name{{}, function});
    }
  }

  void note_too_many() {
    note_doubt(Reason::TooManyNames);
    out_.cacheability = {CacheBar::NeedsPrimary};
    out_.reads_beyond = out_.writes_beyond = out_.user_functions = out_.shows_session = true;
    out_.code.add(parser::CodeEffects::unknown_sql());
    out_.writes.add_all();
  }

  void note_code(NameUse use, const Judgement& judgement) {
    out_.code.add(judgement.code);
    out_.reads.add(judgement.reads);
    out_.uses_user_objects |= judgement.user_defined;
    out_.writes.add(judgement.writes);
    if (judgement.code.has(Effect::WritesAnywhere)) out_.writes.add_all();
    const bool unknown = judgement.effect == Verification::Unknown;
    out_.writing_code |= !unknown && use != NameUse::Written && may_write(judgement);
    out_.shows_session |= unknown || judgement.code.has(Effect::ListsStatements);
    out_.user_functions |= judgement.effect == Verification::Opaque;
  }

  // What dml_adaptive_object_relationship_list tells of a view or function is believed.
  void note_reach(NameUse use, const Name& name, const Judgement& judgement) {
    const bool function = use == NameUse::Function;
    const bool listed = !relations_.empty() && (function || use == NameUse::Read);
    const std::string told = listed ? adaptive_name(name.name, function) : std::string();
    if (judgement.beyond && use != NameUse::Written && !(listed && relations_.is_dependent(told)))
      out_.reads_beyond = true;
    const bool plain =
        judgement.verdict == Verdict::Plain || judgement.reason == Reason::SystemCatalog;
    const bool runs_code = judgement.effect != Verification::Harmless;
    out_.reaches_user_code |= judgement.beyond && (runs_code || judgement.user_defined);
    const bool writes = runs_code || (judgement.beyond && (use == NameUse::Written || !plain));
    if (writes && !(function && listed && relations_.is_object(told))) out_.writes_beyond = true;
  }

  void note_cacheability(NameUse use, const Name& name, const Judgement& judgement) {
    const CacheListing listing = use == NameUse::Read
                                     ? policy_.cache_listing(name.schema, name.name)
                                     : CacheListing::Unlisted;
    const auto is_unsafe = [this](const std::string& table) {
      return policy_.cache_listing({}, bare_name(table)) == CacheListing::Unsafe;
    };
    const auto& tables = judgement.reads.names();
    if (listing == CacheListing::Unsafe) {
      out_.cacheability = {CacheBar::Listed, name.name};
    } else if (const auto table = std::ranges::find_if(tables, is_unsafe); table != tables.end()) {
      out_.cacheability = {CacheBar::Listed, std::string(bare_name(*table))};
    } else if (listing == CacheListing::Safe && judgement.effect == Verification::Harmless) {
      return;
    } else if (judgement.varies || judgement.clock) {
      out_.cacheability = {CacheBar::Varies, name.name};
    } else if (judgement.reads.all()) {
      out_.cacheability = {CacheBar::ReadsAnything, name.name};
    } else if (judgement.verdict != Verdict::Plain) {
      out_.cacheability = {CacheBar::NeedsPrimary, name.name};
    }
  }

  void note_doubt(Reason reason) {
    if (out_.verdict == Verdict::Doubt) return;
    out_.verdict = Verdict::Doubt;
    out_.reason = reason;
  }

  JudgementSource& source_;
  const ObjectLists& policy_;
  const ObjectRelations& relations_;
  const bool fields_known_;
  const Statement* statement_ = nullptr;
  Resolved out_;
  parser::CodeEffects own_code_;
  bool has_other_doubt_ = false; // than the local settings
  boost::container::small_vector<Unverified, 8> names_;
};

} // namespace

Resolved resolve(const parser::StatementFacts& facts, const ResolveInput& input,
                 const ObjectLists& policy, const shmem::CatalogView& catalog) {
  FreshJudgements source(Judge(input, policy, catalog));
  return resolve(facts, policy, source);
}

Resolved resolve(const parser::StatementFacts& facts, const ObjectLists& policy,
                 JudgementSource& source) {
  Resolver resolver(policy, source, facts.fields_known);
  for (const Statement& statement : facts.statements) resolver.add(statement);
  return resolver.take();
}

Verified verify(const Unverified& use, const ResolveInput& input, const ObjectLists& policy,
                const shmem::CatalogView& catalog, std::vector<Missing>* missing) {
  FreshJudgements source(Judge(input, policy, catalog));
  const Judgement& judgement = judge_use(source, use);
  if (judgement.must_ask && missing != nullptr) add_missing_of(*missing, use.use, use.name);
  Verified verdict{judgement.effect,
                   judgement.effect == Verification::Unknown && !judgement.must_ask,
                   may_write(judgement), judgement.code};
  // The statement's fields are not known here, so it may have called any function of the row.
  for (const std::string& function : judgement.row_functions) {
    const Verified call =
        verify({NameUse::Function, {{}, function}, true}, input, policy, catalog, missing);
    if (call.effect != Verification::Harmless && verdict.effect != Verification::Unknown)
      verdict.effect = call.effect;
    verdict.writes |= call.writes;
    verdict.code.add(call.code);
  }
  return verdict;
}

} // namespace weir::lb
