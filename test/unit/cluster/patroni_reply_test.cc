#include "cluster/patroni/patroni_reply.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace weir::cluster {
namespace {

std::string with_member(const std::string& fields) {
  return R"({"members": [{"name": "a", "role": "replica", )" + fields + "}]}";
}

TEST(PatroniReply, has_the_members_the_leader_and_the_pause) {
  const auto cluster = parse_patroni_cluster(R"({"scope": "shop", "pause": true, "members": [
      {"name": "a", "role": "sync_standby", "state": "streaming", "host": "::1", "lag": "unknown"},
      {"name": "b\n", "role": "leader", "state": "running", "host": "db2", "port": 5433},
      {"name": "c", "role": "replica", "state": "creating replica"}]})");
  ASSERT_TRUE(cluster);
  EXPECT_EQ(cluster->scope, "shop");
  EXPECT_TRUE(cluster->paused);
  EXPECT_EQ(cluster->leader()->name, "b");
  EXPECT_EQ(cluster->leader()->server, (config::ServerAddress{"db2", 5433}));
  EXPECT_EQ(cluster->members[0].server, (config::ServerAddress{"::1", 5432}));
  EXPECT_TRUE(cluster->members[0].runs());
  EXPECT_FALSE(cluster->members[2].runs());
  EXPECT_FALSE(cluster->members[2].server);
}

TEST(PatroniReply, a_tag_is_set_if_python_takes_it_as_true) {
  for (const auto& [value, is_set] : {std::pair{"true", true},
                                      {"false", false},
                                      {"null", false},
                                      {"0", false},
                                      {"1", true},
                                      {R"("")", false},
                                      {R"("false")", true}}) {
    const auto cluster = parse_patroni_cluster(
        with_member(std::string(R"("tags": {"noloadbalance": )") + value + "}"));
    EXPECT_EQ(cluster.value().members.at(0).no_load_balance, is_set) << value;
  }
}

TEST(PatroniReply, an_invalid_one_is_refused_with_its_cause) {
  const std::pair<std::string, std::string> cases[] = {
      {"<html>", "not JSON"},
      {std::string(100'000, '['), "not JSON"},
      {"[]", "no members"},
      {R"({"members": []})", "no members"},
      {R"({"members": [1]})", "not an object"},
      {R"({"members": [{"name": "a"}]})", "no role"},
      {with_member(R"("host": "db1", "port": 65536)"), "invalid address"},
      {with_member(R"("host": "db1 password=x")"), "invalid address"},
      {R"({"members": [{"name": "a", "role": "leader"}, {"name": "b", "role": "leader"}]})",
       "several leaders"}};
  for (const auto& [reply, cause] : cases) {
    const auto cluster = parse_patroni_cluster(reply);
    ASSERT_FALSE(cluster) << cause;
    EXPECT_TRUE(cluster.error().message.contains(cause)) << cluster.error().message;
  }
}

TEST(PatroniReply, an_address_may_end_in_a_path_of_the_api) {
  for (const char* url :
       {"db1:8008", "http://db1:8008/", "http://db1:8008/patroni", "http://db1:8008/cluster/"})
    EXPECT_EQ(parse_patroni_url(url).value().url(), "http://db1:8008") << url;
  for (const char* url : {"", "ftp://db1:8008", "http://db1:8008/other"})
    EXPECT_FALSE(parse_patroni_url(url)) << url;
}

} // namespace
} // namespace weir::cluster
