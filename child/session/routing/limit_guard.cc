#include "child/session/routing/limit_guard.h"

#include "child/pool/limit_errors.h"
#include "child/protocol/statement_identity.h"

namespace weir::child {
namespace {

bool starts_by_ending_transaction(const FactsPtr& facts) {
  using enum parser::StatementKind;
  return facts != nullptr && !facts->facts.statements.empty() &&
         is_one_of(facts->facts.statements.front().kind, Commit, Rollback, RollbackTo, TwoPhase);
}

} // namespace

bool LimitGuard::counts(std::uint64_t fingerprint) const {
  return std::ranges::find(calls_, fingerprint, &Call::fingerprint) != calls_.end();
}

bool LimitGuard::take(std::uint64_t fingerprint, std::int32_t limit) {
  if (counts(fingerprint)) return limits_.calls(fingerprint) <= limit; // it may have been lowered
  if (limits_.calls(fingerprint) >= limit) return false;
  // Another child may be taking the last place too.
  UsageCounts::Hold hold = limits_.count(fingerprint);
  if (!hold || limits_.calls(fingerprint) > limit) return false;
  calls_.push_back({fingerprint, std::move(hold)});
  return true;
}

std::optional<Error> LimitGuard::admit(const Batch& batch) {
  if (refusal_ != nullptr) return *refusal_;
  // In a failed transaction, the server refuses the statement itself.
  bool is_exempt = core_.transaction.status() == 'E' && core_.exchange.at_sync_point();
  for (const BatchItem& item : batch.items) {
    if (!is_call(item)) continue;
    is_exempt |= starts_by_ending_transaction(metered_facts(item));
    const std::uint64_t fingerprint = digest_of(metered_facts(item)).fingerprint;
    const std::optional<std::int32_t> limit = limits_.limit_of(fingerprint);
    if (!limit) continue;
    if (is_exempt || item.fetches_more) {
      on_running(fingerprint);
    } else if (!take(fingerprint, *limit)) {
      return statement_is_limited(fingerprint, *limit);
    }
  }
  return std::nullopt;
}

bool LimitGuard::needs_review(const Batch& batch) const {
  return batch.any([this](const BatchItem& item) {
    if (!is_call(item)) return false;
    const std::uint64_t fingerprint = digest_of(metered_facts(item)).fingerprint;
    const std::optional<std::int32_t> limit = limits_.limit_of(fingerprint);
    return limit && (!counts(fingerprint) || limits_.calls(fingerprint) > *limit);
  });
}

void LimitGuard::on_running(std::uint64_t fingerprint) {
  if (limits_.limit_of(fingerprint) && !counts(fingerprint))
    calls_.push_back({fingerprint, limits_.count(fingerprint)});
}

} // namespace weir::child
