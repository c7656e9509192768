#include "child/routing/statement_cause.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

TEST(PrimaryReasons, EachStatementGetsTheReasonThatItsAuthorCanActOn) {
  using enum lb::Reason;
  struct Step {
    lb::Reason reported;
    lb::Reason cause;
    bool several;
    std::optional<lb::Reason> own;
    lb::Reason expected;
  };
  const std::vector<std::vector<Step>> sessions{
      {{BlockMoves, Write, false, Write, Write},
       {InTransaction, InTransaction, false, {}, InTransaction}},
      {{BlockMoves, NotReplayed, false, {}, NotReplayed},
       {InTransaction, InTransaction, false, {}, NotReplayed}},
      // The weights chose the primary for the transaction, which then writes.
      {{BeginBalanced, BeginBalanced, false, {}, PlainRead},
       {InTransaction, InTransaction, false, TransactionControl, TransactionControl},
       {InTransaction, InTransaction, false, {}, PlainRead},
       {InTransaction, InTransaction, false, RowLocks, RowLocks},
       {InTransaction, InTransaction, false, {}, InTransaction}},
      {{LikelyWrite, LikelyWrite, true, {}, LikelyWrite},
       {InTransaction, InTransaction, false, {}, LikelyWrite}},
      {{Write, Write, true, {}, MultiStatement}},
      {{NowInBlock, NowInBlock, true, {}, NowInBlock}},
      {{InTransaction, WrittenTable, false, {}, WrittenTable}},
      {{OpaqueState, OpaqueState, false, UserFunction, UserFunction}}};
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    PrimaryReasons reasons;
    for (const Step& step : sessions[i]) {
      lb::Target target;
      target.reason = step.reported;
      target.cause = step.cause;
      reasons.on_batch(target, step.reported, step.several);
      EXPECT_STREQ(lb::reason_name(reasons.of_statement(step.own)), lb::reason_name(step.expected))
          << i;
    }
  }
}

} // namespace
} // namespace weir::child
