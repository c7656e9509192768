#include "cluster/failover/standby_report.h"

#include <gtest/gtest.h>

#include <memory>

namespace weir::cluster {
namespace {

using std::chrono::seconds;

StandbyReport receiving(int node, const std::string& sender, bool cascades = false) {
  return {node, false, cascades, true, "12:00:00", seconds(1), sender, 5432, seconds(60)};
}

TEST(StandbyReport, only_a_receiver_of_the_primary_counts) {
  const auto view = std::make_unique<shmem::NodeView>();
  for (const char* name : {"db0", "db1", "db2"}) {
    shmem::Node& node = view->nodes.at(static_cast<std::size_t>(view->count++));
    node.hostname.assign(name);
    node.address.assign("192.0.2." + std::to_string(view->count));
    node.port = 5432;
  }
  struct Row {
    const char* sender;
    bool other_cascades;
    bool counts;
  };
  for (const Row& row :
       {Row{"db0", true, true}, Row{"192.0.2.1", true, true}, Row{"db1", true, false},
        Row{"replication-net", false, true}, Row{"replication-net", true, false}}) {
    const std::vector<StandbyReport> all{receiving(1, "db0", row.other_cascades),
                                         receiving(2, row.sender)};
    EXPECT_EQ(receives_from(0, all[1], all, *view), row.counts) << row.sender;
  }
  EXPECT_FALSE(receives_from(0, StandbyReport{1}, {}, *view));
}

TEST(StandbyReport, silence_counts_only_after_a_request_for_a_reply) {
  struct Row {
    const char* last_message;
    int silence;
    bool pinged;
    PrimarySign sign;
  };
  for (const Row& row :
       {Row{"12:00:01", 0, false, PrimarySign::Alive}, Row{"12:00:01", 0, true, PrimarySign::Alive},
        Row{"12:00:00", 29, false, PrimarySign::Unknown},
        Row{"12:00:00", 33, false, PrimarySign::Silent},
        Row{"12:00:00", 4, true, PrimarySign::Silent}, Row{"", 0, true, PrimarySign::Unknown}}) {
    StandbyReport latest = receiving(1, "db0");
    latest.last_message = row.last_message;
    latest.silence = seconds(row.silence);
    EXPECT_EQ(primary_sign(receiving(1, "db0"), latest, row.pinged), row.sign) << row.silence;
  }
}

} // namespace
} // namespace weir::cluster
