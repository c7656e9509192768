#include "child/routing/catalog_watch.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::child {
namespace {

using namespace std::chrono_literals;
using Server = CatalogWatch::Server;
using Outcome = CatalogWatch::Outcome;

constexpr Monotonic kStart{1000s};
constexpr Milliseconds kPeriod{2000};

bool always(const std::string& /*database*/) {
  return true;
}

lb::ObjectVersion table(const std::string& name, std::uint32_t objects = 1) {
  return {{{lb::ObjectKind::Read, 0}, name}, 7, objects, true};
}

struct CatalogWatchTest : testing::Test {
  CatalogWatch::Uses use(CatalogWatch& child, const std::vector<lb::ObjectVersion>& versions,
                         Monotonic now = kStart) const {
    CatalogWatch::Uses uses{&child.database("db"), {}};
    child.add(uses, lb::encode_versions(versions), kStart, facts.epoch());
    CatalogWatch::on_use(uses, now);
    return uses;
  }
  static CatalogWatch::Check due(CatalogWatch& child, Milliseconds after,
                                 Server server = Server::Primary) {
    return child.take_due(child.database("db"), server, kStart + after, kPeriod);
  }
  static std::vector<lb::ObjectVersion> tables(int count) {
    std::vector<lb::ObjectVersion> versions;
    versions.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) versions.push_back(table("t" + std::to_string(i)));
    return versions;
  }

  std::vector<std::uint64_t> memory = std::vector<std::uint64_t>(1U << 17U);
  shmem::CatalogFacts facts =
      shmem::CatalogFacts::create(std::as_writable_bytes(std::span(memory)));
  CatalogWatch watch{facts};
};

TEST_F(CatalogWatchTest, LimitsTheChecksOfStrictReadsOfTablesOverAllChildren) {
  const CatalogWatch sibling{facts};
  int admitted = 0;
  for (int i = 0; i < 500; ++i) admitted += watch.admits_table_check(kStart) ? 1 : 0;
  EXPECT_EQ(admitted, 100);
  EXPECT_FALSE(sibling.admits_table_check(kStart));
  EXPECT_TRUE(sibling.admits_table_check(kStart + Milliseconds(20)));
}

TEST_F(CatalogWatchTest, ChoosesTheObjectsThatAreDue) {
  struct Case {
    const char* name;
    lb::ObjectVersion object;
    Milliseconds after;
    Server server;
    bool on_client;
    bool on_service;
  };
  const lb::ObjectVersion written{{{lb::ObjectKind::Written, 0}, "t"}, 7, 1, false};
  for (const Case& one :
       std::vector<Case>{{"recent", table("t"), 1999ms, Server::Primary, false, false},
                         {"due", table("t"), 2s, Server::Primary, true, false},
                         {"due on a standby", table("t"), 2s, Server::Standby, true, false},
                         {"trigger", written, 2s, Server::Primary, true, false},
                         {"trigger on a standby", written, 2s, Server::Standby, false, false},
                         {"many schemas", table("t", 1000), 2s, Server::Standby, false, true}}) {
    facts = shmem::CatalogFacts::create(std::as_writable_bytes(std::span(memory)));
    CatalogWatch child(facts);
    use(child, {one.object});
    EXPECT_EQ(!due(child, one.after, one.server).empty(), one.on_client) << one.name;
    EXPECT_EQ(!child.take_for_service(kStart + one.after, kPeriod, always).empty(), one.on_service)
        << one.name;
  }
}

TEST_F(CatalogWatchTest, OneChildChecksForAllButAStandbyNotForThePrimary) {
  CatalogWatch other(facts);
  use(watch, {table("t")});
  use(other, {table("t")});
  EXPECT_FALSE(due(watch, 2s, Server::Standby).empty());
  EXPECT_TRUE(due(other, 2s, Server::Standby).empty());
  EXPECT_FALSE(due(other, 2s).empty());
  EXPECT_TRUE(due(watch, 3s).empty());
  EXPECT_FALSE(due(watch, 4s).empty());
}

TEST_F(CatalogWatchTest, OnlyADatabaseInUseGetsAServiceConnection) {
  use(watch, {table("t")});
  EXPECT_TRUE(watch.take_for_service(kStart + 10s, kPeriod, always).empty());
  use(watch, {table("t")}, kStart + 11s);
  EXPECT_EQ(watch.take_for_service(kStart + 12s, kPeriod, always).size(), 1U);
  EXPECT_TRUE(watch.take_for_service(kStart + 20s, kPeriod, always).empty());
}

TEST_F(CatalogWatchTest, WithoutAServiceLoginTheObjectsStayDue) {
  use(watch, {table("t")}, kStart + 2s);
  const auto never = [](const std::string&) { return false; };
  EXPECT_TRUE(watch.take_for_service(kStart + 2s, kPeriod, never).empty());
  EXPECT_FALSE(due(watch, 2s).empty());
}

TEST_F(CatalogWatchTest, TheRateIsLimitedAndEveryObjectHasItsTurn) {
  CatalogWatch::Uses uses = use(watch, tables(5000));
  std::size_t checked = 0;
  for (Milliseconds after = 2s; after < 5s; after += 50ms) {
    CatalogWatch::on_use(uses, kStart + after);
    const std::size_t objects = due(watch, after).objects.size();
    EXPECT_LE(objects, 200U);
    checked += objects;
  }
  EXPECT_LT(checked, 7100U);
  for (const auto& object : uses.objects) ASSERT_GT(object->marks[0], 1'000'000U);
}

TEST_F(CatalogWatchTest, AChangeDiscardsOnlyItsName) {
  const std::uint64_t epoch = facts.epoch();
  use(watch, tables(2));
  const CatalogWatch::Check check = due(watch, 2s);
  ASSERT_EQ(check.objects.size(), 2U);
  using Rows = std::vector<lb::CatalogRow>;
  EXPECT_EQ(watch.finish(check, Rows{{"0", "7"}}), Outcome::Failed);
  EXPECT_EQ(watch.finish(check, Rows{{"0", "7"}, {"2", "7"}}), Outcome::Failed);
  EXPECT_EQ(watch.finish(check, Rows{{"settings"}, {"0", "7"}, {"1", "7"}}), Outcome::Unchanged);
  EXPECT_EQ(facts.epoch(), epoch);
  EXPECT_EQ(watch.finish(check, Rows{{"0", "7"}, {"1", std::nullopt}}), Outcome::Changed);
  EXPECT_FALSE(facts.has_changed("db", check.objects[0]->seen.request.name, epoch));
  EXPECT_TRUE(facts.has_changed("db", check.objects[1]->seen.request.name, epoch));
}

TEST_F(CatalogWatchTest, DdlThroughThisProxyIsNotReportedAgain) {
  use(watch, {table("t")});
  facts.invalidate("db", std::vector<std::string>{"t"});
  EXPECT_TRUE(due(watch, 2s).empty());
}

TEST_F(CatalogWatchTest, StrictReadsShareACheckUntilTheStandbyReplaysMore) {
  CatalogWatch other(facts);
  const auto unverified = [&](CatalogWatch& child, std::uint64_t lsn) {
    CatalogWatch::Check check{.objects = {}, .lsn = lsn};
    child.add_unverified(use(child, {table("t")}), check);
    return check;
  };
  const CatalogWatch::Check check = unverified(watch, 100);
  ASSERT_FALSE(check.empty());
  watch.finish(check, std::vector<lb::CatalogRow>{{"0", "7"}});
  EXPECT_TRUE(unverified(other, 100).empty());
  EXPECT_FALSE(unverified(other, 101).empty());
  facts.bump_epoch();
  EXPECT_FALSE(unverified(other, 100).empty()) << "a new primary may reuse the position";
}

} // namespace
} // namespace weir::child
