// Applies the statement limits to one session. A session runs one statement at a time, so it
// counts once for each limited statement, from the admit step until all its replies have arrived.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "child/runtime/statement_limits.h"
#include "child/session/core/session_core.h"

namespace weir::child {

class LimitGuard {
public:
  explicit LimitGuard(const SessionCore& core)
      : core_(core), limits_(core.client.services.statement_limits) {}

  bool has_limits() const { return !limits_.empty() || refusal_ != nullptr; }
  // Counts the batch's limited statements. Returns the error if one is over its limit. A batch that
  // ends a transaction before that statement is never refused. It may be called again.
  std::optional<Error> admit(const Batch& batch);
  // True if a batch that was admitted has a statement that is not counted yet, or is over its
  // limit.
  bool needs_review(const Batch& batch) const;
  // Counts a statement that was sent before it had a limit.
  void on_running(std::uint64_t fingerprint);
  // Until release(), admit() returns that error. For a batch that could no longer run correctly.
  void keep_refusal(Error error) { refusal_ = std::make_unique<Error>(std::move(error)); }
  void on_answered() {
    if (core_.exchange.idle()) release();
  }
  void release() {
    calls_.clear();
    refusal_.reset();
  }

private:
  struct Call {
    std::uint64_t fingerprint = 0;
    UsageCounts::Hold hold;
  };
  bool counts(std::uint64_t fingerprint) const;
  bool take(std::uint64_t fingerprint, std::int32_t limit);

  const SessionCore& core_;
  StatementLimits& limits_;
  std::vector<Call> calls_;
  std::unique_ptr<Error> refusal_;
};

} // namespace weir::child
