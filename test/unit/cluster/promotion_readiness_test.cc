#include "cluster/failover/promotion_readiness.h"

#include <gtest/gtest.h>

namespace weir::cluster {
namespace {

// A primary and one standby that could replace it.
class PromotionObstacleTest : public testing::Test {
protected:
  PromotionObstacleTest() {
    view_->count = 2;
    for (std::size_t id = 0; id < 2; ++id) {
      view_->nodes.at(id).status = shmem::NodeStatus::Up;
      view_->nodes.at(id).role = id == 0 ? shmem::NodeRole::Primary : shmem::NodeRole::Standby;
      seen_[id].asked_at_ms = facts_.now_ms;
      seen_[id].lsn = facts_.primary_lsn;
    }
  }
  bool says(const std::string& part) const { return obstacle().find(part) != std::string::npos; }
  std::string obstacle() const { return promotion_obstacle(*view_, seen_, facts_, policy_); }

  std::unique_ptr<shmem::NodeView> view_ = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen_{2};
  ReadinessFacts facts_{0, 1000, 60000, {}};
  FailoverPolicy policy_{100, {1, 1}};
};

TEST_F(PromotionObstacleTest, a_newer_position_of_the_primary_is_no_lag) {
  seen_[0].lsn = 5000;
  EXPECT_EQ(obstacle(), "");
}

TEST_F(PromotionObstacleTest, each_cause_is_named) {
  seen_[1].lsn = 899;
  EXPECT_TRUE(says("node 1 lags by more than promote_max_lag"));
  seen_[1].disconnected_at_ms = 1;
  EXPECT_TRUE(says("node 1 does not stream"));
  facts_.errors[1] = "cannot be queried";
  EXPECT_TRUE(says("node 1 cannot be queried"));
  policy_.priorities[1] = 0;
  EXPECT_TRUE(says("node 1 has promotion priority 0"));
  seen_[1].asked_at_ms = 1;
  EXPECT_TRUE(says("the WAL position of node 1 is unknown"));
  view_->nodes[1].status = shmem::NodeStatus::Down;
  EXPECT_TRUE(says("node 1 is not up"));
  view_->nodes[0].allow_to_failover = false;
  EXPECT_TRUE(says("DISALLOW_TO_FAILOVER"));
  facts_.primary = -1;
  EXPECT_TRUE(says("no primary has been seen"));
}

} // namespace
} // namespace weir::cluster
