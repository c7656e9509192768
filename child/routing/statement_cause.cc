#include "child/routing/statement_cause.h"

#include <fmt/format.h>

#include <algorithm>

#include "analysis/judge.h"
#include "child/protocol/batch.h"
#include "lb/explain.h"

namespace weir::child {
namespace {

// The reason lies in one statement's text. In common/shmem/views/reasons.def those come last.
bool is_about_one_statement(lb::Reason reason) {
  using enum lb::Reason;
  return reason >= Unparsable && !is_one_of(reason, BeginReadWrite, LikelyWrite);
}

// Why the transaction's later reads are on the primary, after a statement with this reason.
lb::Reason reason_after(lb::Reason statement) {
  using enum lb::Reason;
  const bool only_reads = is_one_of(statement, NowInBlock, NodeSetting, SystemCatalog,
                                    NotPlainRelation, VolatileFunction, Cursor);
  if (statement == CatalogPending) return statement;
  return only_reads ? AfterPrimaryRead : InTransaction;
}

shmem::Obstacle::Kind obstacle_kind(const lb::Judgement& judgement) {
  using enum parser::Effect;
  using Kind = shmem::Obstacle::Kind;
  if (judgement.code.has(SetsParameter)) return Kind::SetsParameter;
  // Unknown code counts as writing, so these come first.
  if (judgement.code.has(UnknownParameters)) return Kind::DynamicSql;
  if (judgement.code.has(OutlivesReset)) return Kind::ForeignCode;
  const bool certainly_writes = !judgement.writes.empty() && !judgement.code.has(WritesAnywhere);
  return certainly_writes ? Kind::Writes : Kind::Other;
}

template <typename Test>
shmem::Obstacle first_obstacle(const Resolver& resolver, ContextId context,
                               const lb::Policy& policy, const parser::StatementFacts& facts,
                               Test test) {
  constexpr std::size_t kMaxNames = 100;
  const lb::ResolveInput input = resolver.input(context);
  const lb::Judge judge(input, policy, resolver.catalog());
  shmem::Obstacle obstacle;
  for (const auto& fact : lb::explain_names(facts, input, policy, resolver.catalog(), kMaxNames)) {
    const lb::Judgement judgement = judge.judge(fact.use, fact.name);
    if (!test(judgement)) continue;
    const auto use = fact.use == lb::NameUse::Written ? lb::NameUse::Read : fact.use;
    obstacle.kind = obstacle_kind(judgement);
    obstacle.object.assign(fmt::format("{} {}{}{}", lb::use_text(use), fact.name.schema,
                                       fact.name.schema.empty() ? "" : ".", fact.name.name));
    if (judgement.reason != lb::Reason::WriteFunctionList) obstacle.via.assign(judgement.cause);
    break;
  }
  return obstacle;
}

bool has_named(const lb::Effects& effects, lb::NamedChange change) {
  return std::ranges::count(effects.named, change, &lb::NamedEffect::change) > 0;
}

// The statement's own text shows the state behind the pin.
bool declares(const Resolution& text, admin::Pin pin) {
  using admin::Pin;
  switch (pin) {
  case Pin::Temporary: return text.effects.may_have_temp;
  case Pin::Locks: return text.effects.session_locks;
  case Pin::HoldCursor:
  case Pin::Cursor: return has_named(text.effects, lb::NamedChange::OpenHoldCursor);
  case Pin::Listen: return has_named(text.effects, lb::NamedChange::Listen);
  case Pin::Prepared: return has_named(text.effects, lb::NamedChange::Prepare);
  case Pin::Sequences: return text.sequences.draws;
  case Pin::UnclearNames: return text.effects.code.has(parser::Effect::UnknownParameters);
  case Pin::Unseen: return text.effects.code.has(parser::Effect::OutlivesReset);
  default: return false;
  }
}

} // namespace

void PrimaryReasons::on_batch(const lb::Target& target, lb::Reason reported, bool several) {
  using enum lb::Reason;
  const bool is_general = is_one_of(reported, BlockMoves, MultiStatement, InTransaction);
  batch_ = is_general && reported == target.reason ? target.cause : reported;
  // Only the weights send these to the primary.
  if (is_one_of(batch_, BeginBalanced, BlockOnStandby, ReadAside)) batch_ = PlainRead;
  if (reported != InTransaction)
    transaction_ = is_about_one_statement(batch_) ? reason_after(batch_) : batch_;
  const bool may_be_anothers = several && is_about_one_statement(batch_) &&
                               !is_one_of(batch_, NowInBlock, StateThenRead, RecentlyWritten);
  if (may_be_anothers) batch_ = MultiStatement;
}

lb::Reason PrimaryReasons::of_statement(std::optional<lb::Reason> own) {
  using enum lb::Reason;
  if (!own) return batch_ == InTransaction ? transaction_ : batch_;
  // A standby could have run these as a part of the transaction.
  if (!is_one_of(*own, BeginReadWrite, TransactionControl, SessionChange) &&
      transaction_ != InTransaction)
    transaction_ = reason_after(*own);
  return *own;
}

std::optional<lb::Reason> own_reason(const parser::StatementFacts& facts,
                                     const lb::Target& target) {
  using enum parser::StatementKind;
  const auto has = [&facts](parser::StatementKind kind) {
    return std::ranges::count(facts.statements, kind, &parser::Statement::kind) > 0;
  };
  // Only the session knows what EXECUTE runs.
  if (target.scope != lb::Scope::Primary || has(Execute)) return std::nullopt;
  // Routing names the first objection, which may be the BEGIN before a write.
  if (has(Insert) || has(Update) || has(Delete) || has(Merge)) return lb::Reason::Write;
  return facts.statements.size() == 1 && has(Begin) ? lb::Reason::TransactionControl : target.cause;
}

std::shared_ptr<const shmem::Obstacle> find_obstacle(const Resolver& resolver, ContextId context,
                                                     const lb::Policy& policy,
                                                     const Resolution& text) {
  const lb::Reason reason = text.own_reason.value_or(lb::Reason::PlainRead);
  const bool folds = text.resolved.code.has(parser::Effect::FoldsSetting);
  // In common/shmem/views/reasons.def, the reasons that are about an object come last.
  const bool has_object =
      reason == lb::Reason::WriteFunctionList || reason >= lb::Reason::SystemCatalog;
  if (!has_object && !folds) return nullptr;
  const auto is_cause = [&](const lb::Judgement& one) {
    return has_object ? one.reason == reason : one.code.has(parser::Effect::FoldsSetting);
  };
  auto obstacle = std::make_shared<shmem::Obstacle>(
      first_obstacle(resolver, context, policy, text.facts->facts, is_cause));
  if (!has_object) obstacle->kind = shmem::Obstacle::Kind::FoldsSetting;
  obstacle->reason = static_cast<std::uint8_t>(reason);
  obstacle->epoch = resolver.epoch();
  return obstacle;
}

bool may_pin(const Resolution& text) {
  return !text.effects.none() || text.sequences.draws;
}

int pin_likelihood(const Resolution& text, admin::Pin pin) {
  using enum parser::StatementKind;
  const auto& statements = text.facts->facts.statements;
  if (pin == admin::Pin::Sequences && text.sequences.draws) {
    const auto lacks_returning = [](const parser::Statement& one) {
      return one.kind == Insert && !one.returning;
    };
    if (std::ranges::any_of(statements, lacks_returning)) return 3;
    // Other writes pin only a session that has called lastval() because of another statement.
    const auto writes = [](const auto& one) { return is_one_of(one.kind, Insert, Update, Delete); };
    if (std::ranges::all_of(statements, writes)) return 0;
  }
  if (declares(text, pin)) return 2;
  return text.effects.opaque_state ? 1 : 0;
}

shmem::Obstacle find_pinning_code(const Resolver& resolver, ContextId context,
                                  const lb::Policy& policy, const parser::StatementFacts& facts) {
  return first_obstacle(resolver, context, policy, facts, [](const lb::Judgement& one) {
    return one.user_defined && one.effect == lb::Verification::Opaque;
  });
}

} // namespace weir::child
