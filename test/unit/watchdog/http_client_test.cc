// Addresses of etcd as people write them.
#include "common/etcd/http_client.h"

#include <gtest/gtest.h>

namespace weir::etcd {
namespace {

TEST(Endpoint, IsReadAndWritten) {
  struct Case {
    std::string text;
    Endpoint means;
    std::string url;
  };
  for (const Case& it : std::vector<Case>{
           {"https://db1:2379", {"db1", 2379, true}, "https://db1:2379"},
           {"http://10.0.0.1:1/", {"10.0.0.1", 1, false}, "http://10.0.0.1:1"},
           {"db-1.example.com:65535",
            {"db-1.example.com", 65535, false},
            "http://db-1.example.com:65535"},
           {"https://[fd00::1]:2379", {"fd00::1", 2379, true}, "https://[fd00::1]:2379"}}) {
    const auto read = parse_endpoint(it.text);
    ASSERT_TRUE(read) << it.text;
    EXPECT_EQ(*read, it.means);
    EXPECT_EQ(read->url(), it.url);
  }
  EXPECT_TRUE(parse_endpoint("db1:2379", true)->tls);
  for (const char* text :
       {"", "db1", ":1", "db1:", "db1:0", "db1:65536", "db1:1x", "ftp://db1:1", "http://:1",
        "fd00::1:2379", "a b:1", "db1:1/path", "http://u@db1:1", "[]:1"}) {
    EXPECT_FALSE(parse_endpoint(text)) << text;
  }
}

} // namespace
} // namespace weir::etcd
