#include <gtest/gtest.h>

#include "tools/rejoin/auto_rejoin.h"
#include "tools/rejoin/decision.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/standby_names.h"
#include "tools/rejoin/unattended.h"

namespace weir::rejoin {
namespace {

using Kind = Verdict::Kind;
using Role = LocalFacts::Role;
using State = Peer::State;
using Names = std::vector<std::string>;

const History kFirst{{1, 0}};
const History kSecond{{1, 0}, {2, 100}};
const History kThird{{1, 0}, {2, 100}, {3, 200}};
const History kSibling{{1, 0}, {3, 150}};

Peer in(State state, const History& history = kFirst) {
  Peer peer;
  peer.state = state;
  peer.system_id = "42";
  peer.history = history;
  return peer;
}
Peer writable(const History& history, int followers = 0) {
  Peer peer = in(State::Writable, history);
  peer.followers = followers;
  return peer;
}
Peer standby(const History& history, std::uint64_t lsn = 100) {
  Peer peer = in(State::Standby, history);
  peer.lsn = lsn;
  return peer;
}
Peer with(bool Peer::*flag, Peer peer) {
  peer.*flag = true;
  return peer;
}
Peer self(const Peer& peer) {
  return with(&Peer::is_local, peer);
}
Peer chosen(const Peer& peer) {
  return with(&Peer::is_chosen, peer);
}
Peer closed(const Peer& peer) {
  return with(&Peer::read_only, peer);
}
Peer foreign(Peer peer) {
  peer.system_id = "43";
  return peer;
}

TEST(RejoinDecisionTest, TheTimerNeedsARequestForThePrimarysTimeline) {
  std::vector<Peer> peers{writable(kSecond), in(State::Unreachable)};
  peers[1].address = {"upstream", "5432"};
  const auto leaves = [&](Peer own, std::uint64_t asked, const std::vector<Address>& source = {}) {
    own.asked_to_follow = asked;
    return !reason_to_leave(own, source, peers, {Kind::Follow, 0, {}}).empty();
  };
  EXPECT_FALSE(leaves(writable(kFirst), 2));
  EXPECT_TRUE(leaves(writable(kFirst), 0));
  EXPECT_TRUE(leaves(writable(kFirst), 3));
  EXPECT_TRUE(leaves(with(&Peer::is_detached, writable(kFirst)), 2));
  EXPECT_TRUE(leaves(standby(kSecond), 2, {peers[1].address})) << "it cascades";
  EXPECT_FALSE(leaves(standby(kFirst), 2, {peers[1].address})) << "it was not re-pointed";
}

TEST(RejoinDecisionTest, OnlyTheStatesOfAFailureAreRepairedUnattended) {
  using enum LocalState::Kind;
  std::vector<Peer> peers{writable(kSecond), in(State::Unreachable), self(standby(kFirst))};
  const Address primary = peers[0].address = {"db0", "5432"};
  const Address failed = peers[1].address = {"db1", "5432"};
  const Address own = peers[2].address = {"db2", "5432"};
  const Address other{"db0", "1"};
  const std::vector<std::pair<LocalState, bool>> cases{
      {{Primary, Divergence::Commits}, true},
      {{Standby, Divergence::None, {primary}}, true},
      {{Standby, Divergence::Commits, {other, failed}}, true},
      {{Primary, Divergence::Restored}, false},
      {{Restore, Divergence::None, {primary}}, false},
      {{Standby, Divergence::Restored, {primary}}, false},
      {{Standby, Divergence::None}, false},
      {{Standby, Divergence::None, {other}}, false},
      {{Standby, Divergence::None, {own}}, false},
  };
  for (std::size_t row = 0; row < cases.size(); ++row)
    EXPECT_EQ(sign_of_manual_work(cases[row].first, peers).empty(), cases[row].second) << row;
}

TEST(RejoinDecisionTest, TheTimersPausesDoubleUpToAnHour) {
  for (const auto& [attempts, minutes] :
       {std::pair(0U, 1), {1, 1}, {2, 2}, {6, 32}, {7, 60}, {99, 60}})
    EXPECT_EQ(pause_after(attempts), std::chrono::minutes(minutes)) << attempts;
}

TEST(RejoinDecisionTest, ChoosesThePrimary) {
  struct Case {
    const char* name;
    Role role;
    History history;
    std::vector<Peer> peers;
    Kind kind;
    std::size_t primary = 0;
  };
  const Peer down = in(State::Unreachable);
  const std::vector<Case> cases{
      {"crashed",
       Role::Primary,
       kFirst,
       {down, writable(kSecond, 1), standby(kSecond)},
       Kind::Follow,
       1},
      {"rebooted",
       Role::Primary,
       kFirst,
       {self(writable(kFirst)), writable(kSecond)},
       Kind::Follow,
       1},
      {"missed two failovers", Role::Primary, kFirst, {writable(kThird)}, Kind::Follow},
      {"switched over",
       Role::Primary,
       kFirst,
       {writable(kSecond), self(closed(writable(kFirst, 1))), standby(kFirst, 120)},
       Kind::Follow},
      {"current", Role::Primary, kSecond, {standby(kSecond), down}, Kind::IsPrimary},
      {"current, old one is back", Role::Primary, kSecond, {writable(kFirst)}, Kind::IsPrimary},
      {"promoted by mistake", Role::Primary, kSecond, {writable(kFirst, 1)}, Kind::IsPrimary},
      {"promoted by mistake, told",
       Role::Primary,
       kSecond,
       {chosen(writable(kFirst, 1))},
       Kind::Follow},
      {"has the standbys",
       Role::Primary,
       kFirst,
       {self(writable(kFirst, 1)), writable(kSecond)},
       Kind::Refuse},
      {"had the standbys",
       Role::Primary,
       kFirst,
       {standby(kFirst, 120), writable(kSecond)},
       Kind::Refuse},
      {"a standby lags",
       Role::Primary,
       kFirst,
       {standby(kFirst, 90), writable(kSecond)},
       Kind::Follow,
       1},
      {"only later standbys", Role::Primary, kFirst, {standby(kSecond), down}, Kind::Refuse},
      {"sibling timeline", Role::Primary, kSecond, {writable(kSibling, 1)}, Kind::Refuse},
      {"same timeline", Role::Primary, kFirst, {writable(kFirst, 1)}, Kind::Refuse},
      {"same timeline, no standbys", Role::Primary, kFirst, {writable(kFirst)}, Kind::IsPrimary},
      {"power cut", Role::Primary, kFirst, {down, in(State::Starting)}, Kind::NoAnswer},
      {"wrong password", Role::Primary, kFirst, {down, in(State::LoginFailed)}, Kind::Refuse},
      {"another cluster", Role::Primary, kFirst, {foreign(writable(kSecond))}, Kind::OtherCluster},
      {"another cluster, told",
       Role::Standby,
       kFirst,
       {chosen(foreign(writable(kFirst)))},
       Kind::OtherCluster},
      {"proxy", Role::Standby, kFirst, {writable(kFirst), in(State::Proxy)}, Kind::Refuse},
      {"told to follow itself",
       Role::Primary,
       kFirst,
       {chosen(self(writable(kFirst)))},
       Kind::Refuse},
      {"told to follow a standby", Role::Standby, kFirst, {chosen(standby(kFirst))}, Kind::Refuse},
      {"two without standbys",
       Role::Standby,
       kFirst,
       {writable(kFirst), writable(kSecond)},
       Kind::Refuse},
      {"the earlier has standbys",
       Role::Standby,
       kFirst,
       {writable(kFirst, 1), writable(kSecond)},
       Kind::Refuse},
      {"the later has standbys",
       Role::Standby,
       kFirst,
       {writable(kFirst), writable(kSecond, 1)},
       Kind::Follow,
       1},
      {"the earlier is read-only",
       Role::Standby,
       kFirst,
       {closed(writable(kFirst)), writable(kSecond)},
       Kind::Follow,
       1},
      {"only the old primary", Role::Standby, kSecond, {writable(kFirst), down}, Kind::Refuse},
      {"followed the wrong one", Role::Standby, kSecond, {writable(kFirst, 1)}, Kind::Follow},
      {"new standby",
       Role::NoData,
       kFirst,
       {standby(kThird), writable(kThird, 1)},
       Kind::Follow,
       1},
  };
  for (const Case& one : cases) {
    const Verdict verdict =
        choose_primary({one.role, one.role == Role::NoData ? "" : "42", one.history}, one.peers);
    EXPECT_EQ(verdict.kind, one.kind) << one.name << ": " << verdict.why.message;
    EXPECT_EQ(verdict.primary, one.primary) << one.name;
  }
}

Peer marked(Peer peer, std::uint64_t up_to = 0) {
  peer.chosen_up_to = up_to != 0 ? up_to : peer.history.back().id;
  return peer;
}

TEST(RejoinDecisionTest, AnUnattendedPrimaryFollowsOnlyAMark) {
  struct Case {
    const char* name;
    std::vector<Peer> peers; // the one to follow is the first
    Kind unattended;
    Kind attended;
    std::uint64_t own_mark = 0;
    std::uint64_t checkpoint = 500;
  };
  using enum Verdict::Kind;
  const Peer rejected = with(&Peer::is_rejected, writable(kSecond, 1));
  const std::vector<Case> cases{
      {"marked", {marked(writable(kSecond))}, Follow, Follow},
      {"unmarked", {writable(kSecond)}, Unconfirmed, Follow},
      {"unmarked, and this one stopped at the fork", {writable(kSecond)}, Refuse, Follow, 0, 90},
      {"marked in an earlier term", {marked(writable(kThird), 2)}, Unconfirmed, Follow},
      {"the standby stayed", {writable(kSecond), standby(kFirst, 120)}, Unconfirmed, Refuse},
      {"the standby left", {writable(kSecond, 1), standby(kSecond)}, Refuse, Follow},
      {"only a later standby", {standby(kSecond)}, Refuse, Refuse},
      {"rejected", {rejected}, IsPrimary, IsPrimary},
      {"rejected, with a cascade", {rejected, standby(kSecond)}, IsPrimary, IsPrimary},
      {"a mistake after a failover", {marked(writable(kSecond)), writable(kThird)}, Follow, Follow},
      {"two failovers", {marked(writable(kThird)), marked(writable(kSecond))}, Follow, Follow},
      {"equal marks", {marked(writable(kSecond)), marked(writable(kSecond))}, Refuse, Refuse},
      {"the cluster came back", {marked(writable(kSecond))}, Refuse, Refuse, 2},
      {"told", {chosen(rejected)}, Follow, Follow},
  };
  for (const Case& one : cases) {
    for (const bool unattended : {true, false}) {
      const Verdict verdict = choose_primary(
          {Role::Primary, "42", kFirst, one.own_mark, unattended, one.checkpoint}, one.peers);
      EXPECT_EQ(verdict.kind, unattended ? one.unattended : one.attended) << one.name << unattended;
      EXPECT_EQ(verdict.primary, 0U) << one.name;
    }
  }
  EXPECT_EQ(choose_primary({Role::Standby, "42", kFirst}, {rejected}).kind, Refuse);
}

TEST(RejoinDecisionTest, ComparesTimelinesOnlyWithinOneCluster) {
  EXPECT_EQ(choose_primary({}, {foreign(writable(kFirst)), standby(kSecond)}).kind, Kind::Follow);
  EXPECT_EQ(choose_primary({}, {writable(kFirst), standby(kSecond)}).kind, Kind::Refuse);
}

TEST(RejoinDecisionTest, ChoosesTheMethod) {
  struct Case {
    MethodFacts facts;
    Method method;
    bool keep;
  };
  const std::vector<Case> cases{
      {{Divergence::None, true, "no hints"}, Method::Follow, false},
      {{Divergence::None, false, ""}, Method::BaseBackup, false},
      {{Divergence::None, true, "", true, Keep::Always}, Method::BaseBackup, true},
      {{Divergence::NoCommits, true, ""}, Method::Rewind, false},
      {{Divergence::NoCommits, true, "no hints"}, Method::BaseBackup, false},
      {{Divergence::Commits, true, ""}, Method::Rewind, true},
      {{Divergence::Commits, false, ""}, Method::BaseBackup, true},
      {{Divergence::Commits, true, "", false, Keep::Never}, Method::Rewind, false},
      {{Divergence::Commits, true, "", false, Keep::Wal}, Method::Rewind, false},
      {{Divergence::None, true, "", false, Keep::Always}, Method::Follow, false},
      {{Divergence::None, true, "", false, Keep::Always, true}, Method::Follow, true},
      {{Divergence::Unrelated, true, ""}, Method::BaseBackup, true},
      {{Divergence::Restored, true, ""}, Method::BaseBackup, true},
      {{Divergence::None, false, "", false, Keep::IfUnique, false, false, true},
       Method::BaseBackup,
       true},
      {{Divergence::None, true, "", false, Keep::IfUnique, false, false, true},
       Method::Follow,
       false},
      {{Divergence::None, true, "", false, Keep::IfUnique, true}, Method::Follow, true},
      {{Divergence::NoCommits, true, "", false, Keep::IfUnique, false, true}, Method::Rewind, true},
      {{Divergence::None, true, "", false, Keep::Never, true, true}, Method::Follow, false},
      {{Divergence::NoData, true, "", false, Keep::Always}, Method::BaseBackup, false},
  };
  for (std::size_t row = 0; row < cases.size(); ++row) {
    const Plan plan = choose_method(cases[row].facts);
    EXPECT_EQ(plan.method, cases[row].method) << row;
    EXPECT_EQ(plan.keep, cases[row].keep) << row;
  }
}

TEST(RejoinHistoryTest, ParsesAndCompares) {
  EXPECT_EQ(parse_history(1, ""), kFirst);
  EXPECT_EQ(parse_history(3, "1\t0/64\tno target\n\n# note\n2\t0/C8\tno target\n"), kThird);
  for (const char* text : {"", "1", "1\tx", "3\t0/64", "2\t0/64\n1\t0/C8"})
    EXPECT_FALSE(parse_history(3, text)) << text;
  EXPECT_EQ(fork_point(kFirst, kThird), 100U);
  EXPECT_EQ(fork_point(kThird, kSecond), 200U);
  EXPECT_EQ(fork_point(kSibling, kSecond), 100U);
  EXPECT_FALSE(fork_point(kSecond, kSecond));
  EXPECT_EQ(timeline_at(kThird, 199), 2U);
  EXPECT_EQ(timeline_at(kThird, 200), 3U);
  EXPECT_EQ(segment_name(2, 0x1'2A00'0028, 16 << 20), "00000002000000010000002A");
}

TEST(RejoinNamesTest, SlotsAreStable) {
  EXPECT_EQ(slot_candidates({"", {}, "DB-0.example", "5432"}), Names{"pgweir_db_0_example_5432"});
  EXPECT_EQ(slot_candidates({"own", 1, "a", "1"}), (Names{"own", "pgweir_node_1", "pgweir_a_1"}));
  EXPECT_EQ(slot_candidates({"pgweir_node_12", 1, "a", "1"}).front(), "pgweir_node_1");
  EXPECT_TRUE(is_slot_name(slot_candidates({"", {}, std::string(200, 'x'), "65535"}).front()));
}

TEST(RejoinNamesTest, TheNameMatchesSynchronousStandbyNames) {
  EXPECT_EQ(synchronous_names("ANY 1 (a, \"b \"\"c\", *)"), (Names{"a", "b \"c"}));
  EXPECT_EQ(synchronous_names("a,b"), (Names{"a", "b"}));
  EXPECT_EQ(choose_name({"own", "x", "db0", {"x"}, {}}), "own");
  EXPECT_EQ(choose_name({"", "15/main", "db0.example", {"DB0", "db1"}, {}}), "db0");
  EXPECT_EQ(choose_name({"", "15/main", "h", {"a", "b", "c"}, {"B", "c"}}), "a");
  EXPECT_EQ(choose_name({"", "15/main", "h", {"a", "b"}, {}}), "h");
  EXPECT_EQ(choose_name({"", "blue", "h", {}, {}}), "blue");
}

TEST(RejoinFormatsTest, ConnectionStrings) {
  const auto login = parse_conninfo("# servers\nhost=a,b port=1,2\n  password='x y'\n");
  ASSERT_TRUE(login);
  const std::vector<Address> listed{{"a", "1"}, {"b", "2"}};
  EXPECT_EQ(addresses_in(*login), listed);
  EXPECT_EQ(format_conninfo(at_address(*login, listed[1])), "host=b password='x y' port=2");
  EXPECT_FALSE(addresses_in({{"host", "a,b,c"}, {"port", "1,2"}}));
  EXPECT_EQ(primary_conninfo_in("of_a_newer_libpq=1 application_name=n1")["application_name"],
            "n1");
  EXPECT_EQ(parse_conninfo("password=my secret").error().one_line().find("secret"),
            std::string::npos);
  EXPECT_EQ(parse_address("b", listed), listed[1]);
  EXPECT_EQ(parse_address("[::1]:7", listed), (Address{"::1", "7"}));
  EXPECT_EQ(parse_address("::1", listed), (Address{"::1", "5432"}));
}

TEST(RejoinFormatsTest, PostgresqlFiles) {
  const std::string text = standby_auto_conf(
      "port = '7'\nDefault_Transaction_Read_Only = 'on'\nprimary_conninfo='old'\n",
      {{"primary_conninfo", "password='a\\'b'"}});
  EXPECT_EQ(text, "port = '7'\nprimary_conninfo = 'password=''a\\\\''b'''\n");
  EXPECT_EQ(setting_in(text, "primary_conninfo"), "password='a\\'b'");
  for (const auto& [line, value] : Settings{{"A=1GB # c", "1GB"},
                                            {"\ta 'x # y'\r\n", "x # y"},
                                            {R"(a = 'x\'y''z\\')", R"(x'y'z\)"},
                                            {"a = 'x\ry'", "x\ry"},
                                            {"a = 1\n#a = 2\na.b = 3", "1"}})
    EXPECT_EQ(setting_in(line, "a"), value) << line;
  EXPECT_EQ(parse_postmaster_options("/bin/postgres \"-D\" \"/a b\"\n"),
            (Names{"/bin/postgres", "-D", "/a b"}));
  EXPECT_TRUE(parse_control_data("WARNING: CRC\nDatabase system identifier: 1\n").empty());
}

TEST(RejoinOptionsTest, TellsAClusterFromAConnectionString) {
  const ParsedOptions parsed = parse_options({"--before-start", "15-main", "host=a"});
  EXPECT_EQ(parsed.error, "");
  EXPECT_EQ(parsed.options.cluster, "15-main");
  EXPECT_EQ(parsed.options.conninfo, "host=a");
  for (const Names& bad : {Names{"host=a", "port=1"}, Names{"15/main", "-D", "/a"},
                           Names{"--slot", "A b"}, Names{"--no-start", "--before-start"}})
    EXPECT_NE(parse_options(bad).error, "") << bad[0];
}

} // namespace
} // namespace weir::rejoin
