// Reads that drivers and reporting tools send in unusual forms run on standbys.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

const std::string kRead = "SELECT v FROM plain WHERE id = 1";

std::string run(const std::string& sql) {
  return msg::parse("", sql) + msg::bind("", "") + msg::execute("");
}

class ReportRoutingTest : public testing::Test {
protected:
  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_};
  Connection client_{weir_.conninfo()};
};

TEST_F(ReportRoutingTest, autosave_of_jdbc_reads_on_a_standby) {
  ASSERT_TRUE(weir_.reaches_standby(client_, kRead));
  const auto replies = [](int port, const std::string& begin) {
    RawClient client(port);
    client.login();
    std::string all = outline(client.ask(run(begin) + msg::query("SAVEPOINT a") +
                                         run(kRead + " -- autosave") + msg::sync()));
    all += outline(client.read_to_ready());
    for (const char* sql :
         {"SELECT 1/0", "ROLLBACK TO a", "DELETE FROM written WHERE false", "ROLLBACK", "BEGIN",
          "SAVEPOINT b", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "ROLLBACK TO b",
          "RELEASE b", "COMMIT"})
      all += outline(client.ask(msg::query(sql)));
    return all;
  };
  for (const char* begin : {"BEGIN READ ONLY", "BEGIN"}) {
    EXPECT_EQ(replies(weir_.port(), begin), replies(cluster_.port(0), begin));
    const std::vector<int> nodes = weir_.nodes_of("-- autosave");
    ASSERT_FALSE(nodes.empty());
    EXPECT_GT(nodes.back(), 0) << begin;
  }
}

TEST_F(ReportRoutingTest, common_settings_are_read_on_a_standby) {
  Connection direct(cluster_.conninfo(0));
  for (Connection* one : {&direct, &client_}) one->must("SET TimeZone = 'Asia/Tokyo'");
  for (const std::string name : {"TimeZone", "server_version_num", "search_path"}) {
    const std::string sql = "SELECT current_setting('" + name + "')";
    EXPECT_TRUE(weir_.reaches_standby(client_, sql)) << name;
    EXPECT_EQ(client_.value(sql), direct.value(sql));
  }
  EXPECT_EQ(weir_.node_of(client_, "SELECT current_setting('port')"), 0);
}

TEST_F(ReportRoutingTest, random_values_of_extensions_come_from_a_standby) {
  client_.must("CREATE SCHEMA random_values; SET search_path = random_values");
  client_.must("CREATE EXTENSION pgcrypto; CREATE EXTENSION \"uuid-ossp\"");
  for (const char* sql :
       {"SELECT gen_random_uuid(), gen_random_bytes(4)", "SELECT uuid_generate_v4()"})
    EXPECT_TRUE(weir_.reaches_standby(client_, sql)) << sql;
  client_.must("DROP SCHEMA random_values CASCADE");
}

} // namespace
} // namespace weir::test
