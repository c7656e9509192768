#include "cluster/standbys/repoint.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::cluster {
namespace {

NodeAddress node(int id, const std::string& host, int port, const std::string& address = {}) {
  NodeAddress made;
  made.node = id;
  made.hostname = host;
  made.port = port;
  made.login.address = address.empty() ? host : address;
  return made;
}

struct Row {
  const char* what;
  const char* now;
  bool is_primary;
  const char* conninfo; // null: stays
};

TEST(NewSender, whom_a_standby_shall_follow) {
  const std::vector<NodeAddress> standbys{node(1, "db1", 5432, "10.0.0.1"),
                                          node(2, "db2", 5433, "10.0.0.2"),
                                          node(3, "db3", 5432, "10.0.0.3")};
  const NodeAddress primary = node(4, "db4", 5444, "10.0.0.4");
  for (const Row& row : {
           Row{"the old primary", "host=db0 user=r password='a b'", true,
               "host=db4 port=5444 user=r password='a b'"},
           Row{"the old primary by another name", "host=vip port=5432", true, "host=db4 port=5444"},
           Row{"the new one already", "host=db4 port=5444 user=r", true, nullptr},
           Row{"the new one by its address", "host=10.0.0.4 port=5444", true, nullptr},
           Row{"the new one's machine, another port", "host=db4 port=5432", true,
               "host=db4 port=5444"},
           Row{"another standby", "host=db2 port=5433 user=r", false, nullptr},
           Row{"another standby, port not said", "host=db3 user=r", false, nullptr},
           Row{"itself, which nobody can", "host=db1 port=5432", true, "host=db4 port=5444"},
           Row{"nobody", "", true, "host=db4 port=5444"},
       }) {
    const auto sender = new_sender(row.now, standbys[0], primary, standbys);
    ASSERT_TRUE(sender) << row.what;
    EXPECT_EQ(sender->is_primary, row.is_primary) << row.what;
    EXPECT_EQ(sender->conninfo.value_or("-"), row.conninfo != nullptr ? row.conninfo : "-")
        << row.what;
  }
}

TEST(NewSender, an_address_that_is_another_machine_there) {
  const auto sender = new_sender("host=db0", node(1, "db1", 5432), node(2, "localhost", 5432), {});
  ASSERT_FALSE(sender);
  EXPECT_NE(sender.error().hint.find("backend_hostname2"), std::string::npos);
  EXPECT_EQ(
      new_sender("host=localhost port=1", node(1, "/tmp", 5433), node(2, "127.0.0.1", 5434), {})
          ->conninfo,
      "host=127.0.0.1 port=5434");
}

TEST(IsPastFork, an_incomplete_record_does_not_count) {
  constexpr std::uint64_t kFork = 0x4813FB0;
  EXPECT_FALSE(is_past_fork(kFork - 8, kFork));
  EXPECT_FALSE(is_past_fork(kFork, kFork));
  EXPECT_FALSE(is_past_fork(0x4814000, kFork)) << "cut at the end of the page";
  EXPECT_FALSE(is_past_fork(0x4818000, kFork)) << "a record of several pages";
  EXPECT_TRUE(is_past_fork(kFork + 40, kFork)) << "the end of another record";
  EXPECT_TRUE(is_past_fork(0x4814028, kFork));
  EXPECT_TRUE(is_past_fork(0x4900000, kFork));
}

TEST(NewSender, what_cannot_be_read) {
  EXPECT_FALSE(new_sender("host='a", node(1, "a", 1), node(2, "b", 1), {}));
}

} // namespace
} // namespace weir::cluster
