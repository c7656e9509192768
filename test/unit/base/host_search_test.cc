// The search domains of resolv.conf.
#include <gtest/gtest.h>

#include <optional>
#include <sstream>

#include "common/base/io/host_lookup.h"
#include "test/support/network.h"
#include "test/support/private_names.h"
#include "test/support/scoped_folder.h"

namespace weir {
namespace {

TEST(HostSearch, NamesAreInTheOrderOfGlibc) {
  struct Case {
    const char* file;
    const char* host;
    std::vector<std::string> names;
  };
  const std::vector<Case> cases{
      {"", "db", {"db."}},
      {"search a b. . # c", "db", {"db.a.", "db.b.", "db."}},
      {"search a", "db.x", {"db.x.", "db.x.a."}},
      {"search a\noptions rotate ndots:5\r\n", "db.x", {"db.x.a.", "db.x."}},
      {"search a\ndomain b", "db", {"db.b.", "db."}},
      {"search a", "db.", {"db."}}};
  for (const Case& one : cases) {
    std::istringstream file(one.file);
    EXPECT_EQ(search_names(file, one.host), one.names) << one.file;
  }
}

TEST(HostSearch, ServfailOfOneDomainDoesNotEndTheSearch) {
  if (const std::string why = test::Network::why_not(); !why.empty()) GTEST_SKIP() << why;
  test::PrivateNames names;
  names.set_dns({"127.0.0.2"});
  names.set_dns_error("broken", 2);
  names.set_dns_error("absent", 3);
  const test::ScopedFolder folder("search");
  EventLoop loop;
  const auto look_up = [&](const std::string& host, const std::string& domains) {
    folder.write("resolv.conf", "nameserver 127.0.0.1\noptions ndots:5\nsearch " + domains + "\n");
    std::optional<Result<Addresses>> result;
    const HostLookup lookup(
        loop, host, [&](const Result<Addresses>& found) { result = found; },
        folder.path("resolv.conf"));
    while (!result) loop.turn();
    return result->value_or(Addresses{});
  };
  EXPECT_EQ(look_up("db", "absent.test broken.test absent.test good.test"), Addresses{"127.0.0.2"});
  EXPECT_EQ(look_up("db.test", "broken.test"), Addresses{"127.0.0.2"});
  EXPECT_EQ(look_up("db.broken", "good.test"), Addresses{});
}

} // namespace
} // namespace weir
