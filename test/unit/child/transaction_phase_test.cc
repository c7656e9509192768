#include "child/state/transaction_phase.h"

#include <gtest/gtest.h>

#include <array>
#include <sstream>
#include <string>

#include "child/state/transaction.h"

namespace weir::child {
namespace {

// In the order of TransactionPhase: idle, deferred, standby, primary and lost. "+" is an anchor.
constexpr std::array kPhaseNames{"I", "I+", "D", "D+", "S", "S+", "P", "P+", "L", "L+"};

TEST(TransactionPhaseTest, EachEventInEachPhase) {
  using enum TransactionEvent;
  // A "!" marks a change that is not allowed.
  // clang-format off
  const std::pair<TransactionEvent, const char*> rows[] = {
      //                  I   I+  D   D+  S   S+  P   P+  L   L+
      {End,              "I   I   I   I   I   I   I   I   I   I"},
      {Defer,            "D   D+  D   D+  D   D+  D   D+  D   D+"},
      {Abort,            "L   L+  L   L+  L   L+  L   L+  L   L+"},
      {Leave,            "!D  !D+ D   D+  D   D+  D   D+  !D  !D+"},
      {Fail,             "!I  !I+ D   D+  S   S+  P   P+  L   L+"},
      {Lose,             "L   L   L   L   L   L   L   L   L   L"},
      {OpenOnStandby,    "S   S+  S   S+  S   S+  !S  !S+ S   S+"},
      {OpenOnPrimary,    "P   P+  P   P+  P   P+  !P  !P+ P   P+"},
      {OpenAnchor,       "I+  I+  D+  D+  S+  S+  !P+ !P+ !L+ !L+"},
      {ContinueInAnchor, "!I  !I  !D  D   !S  S   !P  !P  !L  L"},
      {DropAnchor,       "I   I   D   D   S   S   P   P   L   L"},
  };
  // clang-format on
  for (const auto& [event, row] : rows) {
    std::istringstream cells(row);
    for (std::size_t from = 0; from < kPhaseNames.size(); ++from) {
      std::string expected;
      cells >> expected;
      const PhaseChange change = next_phase(static_cast<TransactionPhase>(from), event);
      const std::string name = kPhaseNames.at(static_cast<std::size_t>(change.next));
      EXPECT_EQ(change.is_allowed ? name : "!" + name, expected)
          << "event " << static_cast<int>(event) << " in " << kPhaseNames.at(from);
    }
  }
}

class AnchoredTransactionTest : public testing::Test {
public:
  static constexpr std::uint64_t kAnchor = 7;
  static constexpr std::uint64_t kOther = 8;

  AnchoredTransactionTest() {
    transaction.open_anchor(kAnchor, {});
    transaction.on_standby_read(1);
    transaction.on_ready('T', false, 1, false);
  }

  SessionState state;
  Transaction transaction{state};
};

TEST_F(AnchoredTransactionTest, IsOpenOnItsStandbyAndItsAnchor) {
  EXPECT_EQ(transaction.phase(), TransactionPhase::OnStandbyAnchored);
  EXPECT_TRUE(transaction.is_open_on(0, kAnchor));
  EXPECT_TRUE(transaction.is_open_on(1, kOther));
  EXPECT_FALSE(transaction.is_open_on(0, kOther));
  EXPECT_EQ(transaction.take_unused_anchor(), 0U);
}

TEST_F(AnchoredTransactionTest, ReturnsAnUnusedAnchorOnce) {
  transaction.on_ready('I', false, 1, false);
  EXPECT_FALSE(transaction.is_open_on(0, kAnchor));
  EXPECT_EQ(transaction.take_unused_anchor(), kAnchor);
  EXPECT_EQ(transaction.take_unused_anchor(), 0U);
}

TEST_F(AnchoredTransactionTest, ContinuesInItsAnchor) {
  transaction.continue_in_anchor();
  transaction.open_on(0, true);
  EXPECT_EQ(transaction.phase(), TransactionPhase::OnPrimary);
  EXPECT_FALSE(transaction.is_open_on(1, kOther));
  transaction.on_ready('I', false, 0, true);
  EXPECT_EQ(transaction.take_unused_anchor(), 0U);
}

} // namespace
} // namespace weir::child
