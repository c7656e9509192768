// What a member does next, case by case, and that machines which do so find together whatever has
// happened to them.
#include "watchdog/etcd_member/member_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "common/base/random.h"

namespace weir::watchdog {
namespace {

using Kind = MemberStep::Kind;
using std::chrono::seconds;

std::string url(int machine) {
  return "https://m" + std::to_string(machine) + ":9000";
}

// TOKEN's cluster of COUNT machines; those in WORKED have belonged to it while it worked.
std::vector<ListedMember> members(const ClusterToken& token, int count,
                                  const std::set<int>& worked = {}) {
  std::vector<ListedMember> all;
  for (int i = 0; i < count; ++i) {
    all.push_back({static_cast<std::uint64_t>(100 + i), MemberName{i, token}.text(), {url(i)}, {}});
    if (worked.contains(i)) all.back().client_urls = {"https://client"};
  }
  return all;
}

MemberSituation fresh(int machine, int count = 3) {
  MemberSituation situation;
  situation.machine = machine;
  for (int i = 0; i < count; ++i) situation.peer_urls.push_back(url(i));
  return situation;
}

const ClusterToken kZero{0, "aa"};
const ClusterToken kOne{1, "bb"};

TEST(MemberPlan, NamesTellTheClusterAndNothingElseDoes) {
  const MemberName name{12, {3, "0f"}};
  EXPECT_EQ(name.text(), "12.3-0f");
  const auto parsed = parse_member_name(name.text());
  ASSERT_TRUE(parsed);
  EXPECT_TRUE(parsed->machine == 12 && parsed->token == name.token);
  for (const char* other :
       {"", "default", "1.2", "1-2.3", "a.1-0f", "1.b-0f", "1.2-", "1.2-xyz", "-1.2-0f",
        "99999999999.1-0f", "1.1-0123456789abcdef0123456789abcdef0"}) {
    EXPECT_FALSE(parse_member_name(other)) << other;
  }
}

TEST(MemberPlan, WithDataItStarts) {
  MemberSituation situation = fresh(1);
  situation.has_data = true;
  situation.others = {{0, "c", members(kZero, 3, {0, 2}), true}};
  EXPECT_EQ(plan_member(situation).kind, Kind::Start);
}

TEST(MemberPlan, MachinesFoundInTheirTurn) {
  MemberSituation situation = fresh(0);
  EXPECT_EQ(plan_member(situation).kind, Kind::Found);
  situation = fresh(2);
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait);
  situation.looked = seconds(2);
  EXPECT_EQ(plan_member(situation).kind, Kind::Found);
  // One that has worked may only be starting.
  situation.others = {{0, "c", members(kZero, 3, {0, 1, 2}), false}};
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait);
  situation.looked = seconds(60);
  EXPECT_EQ(plan_member(situation).kind, Kind::Found);
}

TEST(MemberPlan, GathersInTheLowestClusterThatHasNotWorked) {
  MemberSituation situation = fresh(2);
  situation.others = {{1, "b", members(kOne, 3), false}, {0, "a", members(kZero, 3), false}};
  const MemberStep step = plan_member(situation);
  EXPECT_EQ(step.kind, Kind::Follow);
  EXPECT_EQ(step.token, kZero);
  EXPECT_EQ(step.members.size(), 3U);
  // Not where it is not listed.
  situation.others = {{0, "a", members(kZero, 2), false}};
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait);
}

TEST(MemberPlan, WithoutDataItNeverReturnsAsTheOneThatItWas) {
  MemberSituation situation = fresh(2);
  situation.others = {{1, "a", members(kZero, 3, {0, 1, 2}), true}};
  MemberStep step = plan_member(situation);
  EXPECT_EQ(step.kind, Kind::Rejoin);
  EXPECT_EQ(step.through, 1);
  EXPECT_EQ(step.stale, (std::vector<std::uint64_t>{102}));
  // Listed by the founder, and never seen there.
  situation.others[0].members = members(kZero, 3, {0, 1});
  EXPECT_EQ(plan_member(situation).kind, Kind::Follow);
  // Added, and perhaps started.
  situation.others[0].members[2] = {500, "", {url(2)}, {}};
  step = plan_member(situation);
  EXPECT_EQ(step.kind, Kind::Rejoin);
  EXPECT_EQ(step.stale, (std::vector<std::uint64_t>{500}));
  // The machine has another address than the one that had its number.
  situation.others[0].members[2] = {501, "2.0-aa", {"https://old:9000"}, {"https://old:9001"}};
  EXPECT_EQ(plan_member(situation).stale, (std::vector<std::uint64_t>{501}));
  // Not on the list at all.
  situation.others[0].members.pop_back();
  step = plan_member(situation);
  EXPECT_TRUE(step.kind == Kind::Rejoin && step.stale.empty());
}

TEST(MemberPlan, DataAreMovedAsideOnlyWhenTheirClusterCannotWorkAgain) {
  MemberSituation situation = fresh(1);
  situation.has_data = true;
  situation.own = Sight{1, "a", members(kZero, 3, {0, 1, 2}), false};
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait);
  situation.others = {{0, "a", members(kZero, 3, {0, 1, 2}), true}};
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait) << "its own, which works without it";
  situation.others = {{0, "b", members(kOne, 3), false}};
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait) << "the third machine may still have its data";
  situation.others.push_back({2, "b", members(kOne, 3), false});
  EXPECT_EQ(plan_member(situation).kind, Kind::MoveAside) << "two of three are elsewhere";
  situation.others = {{0, "b", members(kOne, 3, {0, 2}), true}};
  EXPECT_EQ(plan_member(situation).kind, Kind::MoveAside) << "another one works";
  // Two that were founded at the same time.
  situation.own = Sight{1, "b", members(kOne, 3), false};
  situation.others = {{0, "a", members(kZero, 3), false}};
  EXPECT_EQ(plan_member(situation).kind, Kind::MoveAside);
  std::swap(situation.own->members, situation.others[0].members);
  EXPECT_EQ(plan_member(situation).kind, Kind::Wait);
}

// Machines in a network that loses links, with disks that are wiped. A cluster works while a
// majority of its list is up and connected.
class World {
public:
  World(int count, std::uint64_t seed)
      : random_(seed), machines_(static_cast<std::size_t>(count)),
        cut_(machines_.size(), std::vector<bool>(machines_.size())) {}

  void disturb() {
    const std::size_t one = pick();
    const std::size_t other = pick();
    switch (random_.next() % 5) {
    case 0: cut_[one][other] = cut_[other][one] = !cut_[one][other]; break;
    case 1: machines_[one] = {}; break; // wiped
    case 2: machines_[one].runs = false; break;
    default: act(one); break;
    }
  }
  void heal() {
    for (auto& row : cut_) std::fill(row.begin(), row.end(), false);
  }
  void act_all() {
    std::vector<std::size_t> order(machines_.size());
    for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
    for (std::size_t i = order.size(); i > 1; --i)
      std::swap(order[i - 1], order[random_.next() % i]);
    for (const std::size_t i : order) act(i);
    now_ += seconds(1);
  }
  bool together() const {
    return std::ranges::all_of(machines_,
                               [&](const Machine& machine) {
                                 return machine.runs && machine.cluster == machines_[0].cluster;
                               }) &&
           works(0);
  }
  int working() const {
    std::set<std::string> clusters;
    for (std::size_t i = 0; i < machines_.size(); ++i) {
      if (works(i)) clusters.insert(machines_[i].cluster);
    }
    return static_cast<int>(clusters.size());
  }

private:
  struct Machine {
    bool runs = false;
    std::string cluster; // its data are of; empty: none
    std::uint64_t id = 0;
    Milliseconds looked{0};
  };
  struct Cluster {
    std::vector<ListedMember> members;
  };
  std::size_t pick() { return random_.next() % machines_.size(); }
  bool hears(std::size_t a, std::size_t b) const { return a == b || !cut_[a][b]; }

  // Enough of the cluster's members run, with the data that the list has them for, and hear this
  // one.
  bool works(std::size_t at) const {
    const Machine& machine = machines_[at];
    if (!machine.runs) return false;
    const auto& list = clusters_.at(machine.cluster).members;
    std::size_t there = 0;
    for (std::size_t i = 0; i < machines_.size(); ++i) {
      const bool listed = std::ranges::any_of(
          list, [&](const ListedMember& member) { return member.id == machines_[i].id; });
      there +=
          machines_[i].runs && machines_[i].cluster == machine.cluster && hears(at, i) && listed
              ? 1U
              : 0U;
    }
    return there > list.size() / 2;
  }
  void tell_addresses() {
    for (std::size_t i = 0; i < machines_.size(); ++i) {
      if (!works(i)) continue;
      for (ListedMember& member : clusters_[machines_[i].cluster].members) {
        if (member.id == machines_[i].id) member.client_urls = {"https://client"};
      }
    }
  }
  Sight sight(std::size_t machine) const {
    return {static_cast<int>(machine), machines_[machine].cluster,
            clusters_.at(machines_[machine].cluster).members, works(machine)};
  }

  void act(std::size_t at) {
    tell_addresses();
    Machine& machine = machines_[at];
    if (works(at)) return;
    MemberSituation situation = fresh(static_cast<int>(at), static_cast<int>(machines_.size()));
    situation.has_data = !machine.cluster.empty();
    if (machine.runs) situation.own = sight(at);
    for (std::size_t i = 0; i < machines_.size(); ++i) {
      if (i != at && machines_[i].runs && hears(at, i)) situation.others.push_back(sight(i));
    }
    situation.looked = machine.looked;
    machine.looked += seconds(1);
    const MemberStep step = plan_member(situation);
    switch (step.kind) {
    case Kind::Wait: return;
    case Kind::Start: machine.runs = true; return;
    case Kind::MoveAside: machine = {}; return;
    case Kind::Found: {
      const ClusterToken token{static_cast<int>(at), std::to_string(++founded_)};
      auto list = members(token, static_cast<int>(machines_.size()));
      for (ListedMember& member : list) member.id = ++ids_;
      clusters_[token.text()] = {list};
      machine = {true, token.text(), list[at].id, {}};
      return;
    }
    case Kind::Follow:
      for (const ListedMember& member : step.members) {
        if (member.name == MemberName{static_cast<int>(at), step.token}.text())
          machine = {true, step.token.text(), member.id, {}};
      }
      return;
    case Kind::Rejoin: {
      const std::string name = machines_[static_cast<std::size_t>(step.through)].cluster;
      auto& list = clusters_[name].members;
      std::erase_if(list, [&](const ListedMember& member) {
        return std::ranges::find(step.stale, member.id) != step.stale.end();
      });
      list.push_back({++ids_,
                      MemberName{static_cast<int>(at), step.token}.text(),
                      {url(static_cast<int>(at))},
                      {"https://client"}});
      machine = {true, name, list.back().id, {}};
      return;
    }
    }
  }

  Random random_;
  Milliseconds now_{0};
  std::vector<Machine> machines_;
  std::vector<std::vector<bool>> cut_;
  std::map<std::string, Cluster> clusters_;
  std::uint64_t ids_ = 0;
  int founded_ = 0;
};

TEST(MemberPlan, MachinesFindTogetherWhateverHasHappened) {
  for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
    const int count = 1 + static_cast<int>(seed % 5);
    World world(count, seed);
    for (int i = 0; i < 60; ++i) {
      world.disturb();
      ASSERT_LE(world.working(), 1) << "seed " << seed;
    }
    world.heal();
    int rounds = 0;
    while (!world.together() && rounds < 100) {
      world.act_all();
      ASSERT_LE(world.working(), 1) << "seed " << seed;
      ++rounds;
    }
    ASSERT_LT(rounds, 100) << "seed " << seed << " with " << count << " machines";
  }
}

} // namespace
} // namespace weir::watchdog
