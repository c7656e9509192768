#include "monitor/database_labels.h"

#include <gtest/gtest.h>

namespace weir::monitor {
namespace {

class DatabaseLabelsTest : public testing::Test {
protected:
  DatabaseLabelsTest() {
    for (std::size_t i = 0; i < DatabaseLabels::kMaxLabels; ++i) connect(std::to_string(i));
  }
  void connect(const std::string& name) { set(name, {uses_[name].logins + 1, true}); }
  void disconnect(const std::string& name) { set(name, {uses_[name].logins, false}); }
  void set(const std::string& name, DatabaseLabels::Use use) {
    uses_[name] = use;
    labels_.update(uses_);
  }

  DatabaseLabels::Uses uses_;
  DatabaseLabels labels_;
};

TEST_F(DatabaseLabelsTest, AnIdleDatabaseKeepsALabelThatNoOtherNeeds) {
  disconnect("7");
  labels_.update(uses_);
  EXPECT_EQ(labels_.label_of("7"), "7");
}

TEST_F(DatabaseLabelsTest, ANewDatabaseReplacesTheOneThatHasBeenIdleLongest) {
  disconnect("8");
  disconnect("7");
  connect("new\xff");
  EXPECT_EQ(labels_.label_of("new\xff"), "new\uFFFD");
  EXPECT_EQ(labels_.label_of("8"), std::nullopt);
  EXPECT_EQ(labels_.label_of("7"), "7");
}

TEST_F(DatabaseLabelsTest, AClientBetweenTwoUpdatesBringsItsDatabaseBack) {
  disconnect("8");
  connect("new");
  disconnect("7");
  set("8", {2, false});
  EXPECT_EQ(labels_.label_of("8"), "8");
  EXPECT_EQ(labels_.label_of("7"), std::nullopt);
}

TEST_F(DatabaseLabelsTest, ADatabaseNeverLeavesTheSharedLabel) {
  connect("late");
  EXPECT_EQ(labels_.label_of("late"), "(other)");
  disconnect("7");
  connect("late");
  EXPECT_EQ(labels_.label_of("late"), "(other)");
  EXPECT_EQ(labels_.label_of("7"), "7");
}

} // namespace
} // namespace weir::monitor
