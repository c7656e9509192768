// Two children that share login facts through one mapping.
#include "common/shmem/login_facts.h"
#include "test/unit/child/session_fixture.h"

namespace weir::child {
namespace {

struct LoginCacheTest : SessionFixture {
  LoginInfo& publish(const std::string& date_style) {
    LoginInfo& info = writer.entry(target);
    info.from_primary = info.defaults_known = true;
    info.parameters = {{"DateStyle", date_style}};
    info.search_path = {"app", "public"};
    info.fingerprint = date_style;
    info.checked_change = writer.changes();
    info.startup_sets["set"] = {{"TimeZone", "UTC"}};
    writer.share(info);
    return info;
  }
  LoginInfo& load(const DatabaseTarget& wanted, const std::string& startup_set = {}) {
    reader.load_shared(reader.entry(wanted), startup_set);
    return reader.entry(wanted);
  }

  const DatabaseTarget target = {"db", "ann"};
  int retirements = 0;
  Runtime runtime{configure("")};
  LoginCache writer{runtime, worker().services().groups, [](const LoginInfo&) {},
                    [](const LoginInfo&) {}};
  LoginCache reader{runtime, worker().services().groups, [](const LoginInfo&) {},
                    [this](const LoginInfo&) { ++retirements; }};
};

TEST_F(LoginCacheTest, FactsApplyOnlyToTheirTargetAndStartupSet) {
  const LoginInfo& published = publish("ISO");
  EXPECT_EQ(facts_of_pair(load(target)), facts_of_pair(published));
  EXPECT_TRUE(load(target, "other").startup_sets.empty());
  EXPECT_EQ(load(target, "set").startup_sets, published.startup_sets);
  EXPECT_FALSE(load({"db", "bob"}).ready());
  EXPECT_FALSE(load({"dba", "nn"}).ready());
}

TEST_F(LoginCacheTest, InvalidatedFactsAreNeitherLoadedNorSharedAgain) {
  LoginInfo& published = publish("ISO");
  writer.invalidate();
  writer.share(published);
  EXPECT_FALSE(load(target).ready());
}

TEST_F(LoginCacheTest, OnlyANewFingerprintRetiresConnections) {
  publish("ISO");
  load(target, "set");
  writer.invalidate();
  publish("ISO");
  EXPECT_FALSE(reader.is_stale(load(target)));
  EXPECT_EQ(retirements, 0);
  writer.invalidate();
  const LoginInfo& published = publish("German");
  EXPECT_EQ(facts_of_pair(load(target)), facts_of_pair(published));
  EXPECT_TRUE(reader.entry(target).startup_sets.empty());
  EXPECT_EQ(retirements, 1);
}

TEST_F(LoginCacheTest, DefaultsThatAStandbyContradictedAreNotReloaded) {
  publish("ISO");
  load(target).check_again = true;
  reader.forget_defaults(reader.entry(target), 0);
  EXPECT_FALSE(load(target).defaults_known);
}

TEST_F(LoginCacheTest, ForgottenDefaultsAreNotTakenFromAChildThatMissedTheChange) {
  const PairFacts old = facts_of_pair(publish("ISO"));
  LoginInfo& info = load(target);
  writer.invalidate();
  reader.forget_defaults(info, reader.changes());
  ParameterList reported;
  reader.merge(info, old, reported);
  EXPECT_FALSE(info.defaults_known);
  reader.merge(info, facts_of_pair(publish("German")), reported);
  EXPECT_TRUE(info.defaults_known);
}

TEST_F(LoginCacheTest, TheSweepRenewsSharedRecords) {
  publish("ISO").search_path = {"renewed"};
  writer.expire(runtime.loop().now() + shmem::LoginFacts::kLifetime / 2, {});
  EXPECT_EQ(load(target).search_path, std::vector<std::string>{"renewed"});
}

TEST_F(LoginCacheTest, AMigratedSessionKeepsTheValuesThatItsClientSaw) {
  const PairFacts seen = facts_of_pair(publish("ISO"));
  ParameterList reported;
  writer.merge(publish("German"), seen, reported);
  EXPECT_EQ(reported, seen.parameters);
  EXPECT_EQ(writer.entry(target).parameters.at(0).second, "German");
}

} // namespace
} // namespace weir::child
