#include "common/base/io/host_resolver.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "test/support/network.h"
#include "test/support/private_names.h"
#include "test/support/wait.h"

namespace weir {
namespace {

TEST(HostAddresses, KnownAddressesKeepTheirOrder) {
  struct Case {
    Addresses known, found, expected;
  };
  const std::vector<Case> cases{
      {{}, {"b", "a"}, {"b", "a"}},    {{"a", "b"}, {"b", "a"}, {"a", "b"}},
      {{"a"}, {"b", "a"}, {"a", "b"}}, {{"a", "b"}, {"c", "b"}, {"b", "c"}},
      {{"a"}, {"b", "b"}, {"b"}},
  };
  for (const Case& one : cases) EXPECT_EQ(in_known_order(one.known, one.found), one.expected);
}

TEST(HostAddresses, AnAnswerMayLackAFamily) {
  struct Case {
    Addresses known, found;
    bool lacks;
  };
  const std::vector<Case> cases{
      {{}, {"::1"}, false},
      {{"10.0.0.1"}, {"10.0.0.2"}, false},
      {{"10.0.0.1"}, {"::1", "10.0.0.2"}, false},
      {{"10.0.0.1", "::1"}, {"::1"}, true},
      {{"10.0.0.1", "::1"}, {"10.0.0.1"}, true},
  };
  for (const Case& one : cases) EXPECT_EQ(lacks_family(one.known, one.found), one.lacks);
}

TEST(HostAddresses, HostsFile) {
  const std::string text = "10.0.0.1 db0 db # db2\n"
                           "  10.0.0.2\tdb1\tdb DB\r\n"
                           "#10.0.0.3 db1\n"
                           "\n"
                           "no-address db1\n"
                           "0:0::1 DB0";
  struct Case {
    const char* host;
    Addresses expected;
  };
  const std::vector<Case> cases{
      {"db0", {"10.0.0.1", "::1"}},
      {"db1", {"10.0.0.2"}},
      {"db", {"10.0.0.1", "10.0.0.2"}},
      {"db2", {}},
      {"d", {}},
  };
  for (const Case& one : cases) {
    std::istringstream file(text);
    EXPECT_EQ(addresses_in_hosts_file(file, one.host), one.expected) << one.host;
  }
}

TEST(HostAddresses, SomeHostsNeedNoLookup) {
  EventLoop loop;
  HostResolver resolver(loop);
  for (const char* host : {"", "/tmp", "10.0.0.1", "::1"}) {
    EXPECT_EQ(resolver.address(host), host);
    EXPECT_FALSE(resolver.pending(host));
  }
  EXPECT_EQ(resolver.address("localhost"), "127.0.0.1");
  resolver.failed("localhost", "127.0.0.1");
  resolver.failed("localhost", "127.0.0.1"); // a second connection that had tried it
  EXPECT_EQ(resolver.address("localhost"), "::1");
}

class HostResolverTest : public testing::Test {
protected:
  void SetUp() override {
    if (const std::string why = test::Network::why_not(); !why.empty()) GTEST_SKIP() << why;
    names_.emplace();
  }
  bool run_until(const std::function<bool()>& condition) {
    Timer tick;
    tick.set(loop_, [] {});
    return test::wait_until([&] {
      tick.arm(Milliseconds(1));
      loop_.turn();
      return condition();
    });
  }

  std::optional<test::PrivateNames> names_;
  EventLoop loop_;
  int changes_ = 0;
  HostResolver resolver_{loop_, [this] { ++changes_; }};
};

TEST_F(HostResolverTest, AFailedLookupKeepsTheLastAnswer) {
  names_->set_dns({"127.0.0.2", "127.0.0.3"});
  resolver_.set_max_ttl(std::chrono::seconds(0));
  EXPECT_TRUE(resolver_.pending("db.test"));
  ASSERT_TRUE(run_until([&] { return !resolver_.pending("db.test"); }));
  const Addresses first = resolver_.addresses("db.test");
  EXPECT_EQ(first.size(), 2U);

  names_->set_dns({});
  const int before = names_->dns_queries();
  ASSERT_TRUE(run_until([&] {
    EXPECT_EQ(resolver_.addresses("db.test"), first);
    return names_->dns_queries() > before;
  }));
  names_->set_dns({"127.0.0.4"});
  EXPECT_TRUE(run_until([&] { return resolver_.address("db.test") == "127.0.0.4"; }));
  EXPECT_EQ(changes_, 2);
}

TEST_F(HostResolverTest, AFailedConnectCausesALookup) {
  names_->set_hosts("127.0.0.2 db.test\n");
  resolver_.set_max_ttl(std::chrono::hours(1));
  ASSERT_TRUE(run_until([&] { return resolver_.address("db.test") == "127.0.0.2"; }));
  names_->set_hosts("127.0.0.3 db.test\n");
  resolver_.failed("db.test", "127.0.0.2");
  EXPECT_TRUE(run_until([&] { return resolver_.address("db.test") == "127.0.0.3"; }));
  EXPECT_EQ(names_->dns_queries(), 0);
}

TEST_F(HostResolverTest, HostsThatShareAnAliasStayApart) {
  names_->set_hosts("127.0.0.2 db0.test db\n127.0.0.3 db1.test db\n");
  ASSERT_TRUE(run_until([&] { return !resolver_.pending("db1.test"); }));
  EXPECT_EQ(resolver_.addresses("db1.test"), Addresses{"127.0.0.3"});
}

TEST_F(HostResolverTest, ANameWithoutAnAnswerStopsPending) {
  EXPECT_TRUE(run_until([&] { return !resolver_.pending("db.test"); }));
  EXPECT_EQ(resolver_.address("db.test"), "");
  EXPECT_TRUE(resolver_.pending("other.test")); // the destructor cancels this lookup
}

} // namespace
} // namespace weir
