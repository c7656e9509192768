#include "child/routing/write_predictor.h"

#include <gtest/gtest.h>

#include <string>

namespace weir::child {
namespace {

TEST(WritePredictor, NeedsNearlyAllTransactionsToWrite) {
  const auto run = [](std::size_t writes, std::size_t reads) {
    return std::string(writes, 'w') + std::string(reads, 'r');
  };
  const std::pair<std::string, bool> cases[] = {
      {"", false},
      {run(19, 0), false},
      {run(20, 0), true},
      {run(1000, 2), true},
      {run(1000, 3), false},
      {run(0, 1000) + run(20, 0), true},
      {run(8, 1) + run(8, 1) + run(8, 1) + run(8, 0), false}};
  for (const auto& [history, expected] : cases) {
    WritePredictor predictor;
    for (const char one : history) predictor.record(7, one == 'w');
    EXPECT_EQ(predictor.predicts_write(7), expected) << history;
  }
}

TEST(WritePredictor, OtherOpeningsNeitherShareNorEraseAPrediction) {
  WritePredictor predictor;
  for (int i = 0; i < 40; ++i) predictor.record(7, true);
  for (std::uint64_t other = 8; other < 5000; ++other) {
    predictor.record(other, other % 2 == 0);
    ASSERT_FALSE(predictor.predicts_write(other));
  }
  EXPECT_TRUE(predictor.predicts_write(7));
}

} // namespace
} // namespace weir::child
