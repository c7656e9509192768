#include "cluster/nodes/next_view.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::cluster {
namespace {

using shmem::Answer;
using shmem::Belief;
using shmem::NodeAdmin;
using shmem::NodeRole;
using shmem::NodeStatus;
using shmem::NodeView;
using shmem::Observation;

std::vector<config::BackendConfig> backends(std::size_t count) {
  std::vector<config::BackendConfig> made(count);
  for (std::size_t id = 0; id < count; ++id) {
    made[id].hostname = "host" + std::to_string(id);
    made[id].port = 5432 + static_cast<std::int64_t>(id);
    made[id].weight = 1;
  }
  return made;
}

// One letter a node: P writable, S standby, u up with its role unknown; p, s, d the same three,
// down; ? not checked yet, q and t a writable server and a standby that do not answer but are not
// down yet, w and v the same two while they restart.
std::vector<Observation> observed(const std::string& letters) {
  std::vector<Observation> made;
  for (const char letter : letters) {
    Observation seen;
    const auto is = [letter](const char* any) {
      return std::string(any).find(letter) != std::string::npos;
    };
    seen.hostname.assign("host" + std::to_string(made.size()));
    seen.port = 5432 + static_cast<std::int32_t>(made.size());
    seen.in_recovery = static_cast<std::int8_t>(is("Ppqw") ? 0 : is("Sstv") ? 1 : -1);
    seen.belief = is("?")      ? Belief::Unknown
                  : is("PSu")  ? Belief::Up
                  : is("qtwv") ? Belief::Doubtful
                               : Belief::Down;
    seen.answer = is("?")     ? Answer::None
                  : is("qt")  ? Answer::Silent
                  : is("wv")  ? Answer::Starting
                  : is("PSu") ? Answer::Ok
                              : Answer::Refused;
    seen.gone = is("wvpsd");
    if (seen.answer == Answer::Refused) seen.text.assign("it refuses connections");
    if (seen.answer == Answer::Silent) seen.text.assign("it does not answer");
    seen.address.assign("10.0.0.1");
    made.push_back(seen);
  }
  return made;
}

Incumbent incumbent_of(const NodeView& old) {
  for (int id = 0; id < old.count; ++id) {
    if (old.nodes.at(static_cast<std::size_t>(id)).holds_place)
      return {.node = id, .watched = true};
  }
  return {};
}

NodeView next(const NodeView& old, const std::string& letters,
              Clustering clustering = Clustering::Streaming, bool roles_known = true,
              std::int64_t now = 100) {
  return next_view(old, backends(letters.size()), clustering, roles_known, observed(letters), now,
                   incumbent_of(old));
}

// The same letters from the view's roles and states: upper case for up, lower case for down, P S U;
// ? unknown; ! suspect.
std::string told(const NodeView& view) {
  std::string out;
  for (int id = 0; id < view.count; ++id) {
    const shmem::Node& node = view.nodes.at(static_cast<std::size_t>(id));
    const std::size_t role = node.role == NodeRole::Primary   ? 0
                             : node.role == NodeRole::Standby ? 1
                                                              : 2;
    switch (node.status) {
    case NodeStatus::Unused: out += '-'; break;
    case NodeStatus::Unknown: out += '?'; break;
    case NodeStatus::Suspect: out += '!'; break;
    case NodeStatus::Up: out += "PSU"[role]; break;
    case NodeStatus::Down: out += "psu"[role]; break;
    }
  }
  return out + " " + std::to_string(view.primary);
}

struct Row {
  const char* what;
  std::vector<std::string> observations; // one after the other
  const char* told;
};

TEST(NextView, StreamingReplication) {
  for (const Row& row : {
           Row{"no nodes", {""}, " -1"},
           Row{"before the first checks", {"???"}, "??? -1"},
           Row{"all is well", {"PSS"}, "PSS 0"},
           Row{"the primary need not be the first", {"SPS"}, "SPS 1"},
           Row{"the primary is known before the others", {"?P?"}, "?P? 1"},
           Row{"standbys alone", {"SSS"}, "SSS -1"},
           Row{"a standby goes down", {"PSS", "PsS"}, "PsS 0"},
           Row{"... and comes back", {"PSS", "PsS", "PSS"}, "PSS 0"},
           Row{"the primary goes down", {"PSS", "pSS"}, "pSS -1"},
           Row{"... and comes back", {"PSS", "pSS", "PSS"}, "PSS 0"},
           Row{"a failover", {"PSS", "pSS", "pPS"}, "pPS 1"},
           Row{"the old primary comes back as a standby", {"PSS", "pSS", "pPS", "SPS"}, "SPS 1"},
           Row{"a switchover seen at once", {"PSS", "SPS"}, "SPS 1"},
           Row{"the old primary comes back writable", {"PSS", "pPS", "PPS"}, "!PS 1"},
           Row{"the known one stays", {"PSS", "PPS"}, "P!S 0"},
           Row{"... even if it is not the first", {"SPS", "PPS"}, "!PS 1"},
           Row{"two writable ones from the start", {"PPS"}, "!!S -1"},
           Row{"... stay so", {"PPS", "PPS"}, "!!S -1"},
           Row{"... until one is down", {"PPS", "pPS"}, "pPS 1"},
           Row{"... or a standby", {"PPS", "SPS"}, "SPS 1"},
           Row{"the known one of two goes down", {"PSS", "PPS", "pPS"}, "pPS 1"},
           Row{"three writable ones", {"PPP"}, "!!! -1"},
           Row{"a standby does not answer", {"PSS", "PSt"}, "PS! 0"},
           Row{"a role that is not known yet", {"uSS"}, "USS -1"},
           Row{"a role that is not seen any more stays", {"PSS", "PuS"}, "PSS 0"},
           Row{"down, and its role never known", {"dPS"}, "uPS 1"},
           Row{"everything is down", {"PSS", "pss"}, "pss -1"},
           Row{"the primary does not answer", {"PSS", "qSS"}, "!SS 0"},
           Row{"the primary restarts", {"PSS", "wSS"}, "!SS -1"},
           Row{"... and keeps its place meanwhile", {"PSS", "wSS", "wPS", "wPS"}, "!!S -1"},
           Row{"... comes back to it", {"PSS", "wSS", "wPS", "PPS"}, "P!S 0"},
           Row{"... or loses it by a verdict", {"PSS", "wSS", "wPS", "pPS"}, "pPS 1"},
           Row{"a standby restarts", {"PSS", "PvS"}, "P!S 0"},
       }) {
    NodeView view;
    for (const std::string& letters : row.observations) view = next(view, letters);
    EXPECT_EQ(told(view), row.told) << row.what;
  }
}

// Two letters a node: as above, and its timeline.
TEST(NextView, the_highest_timeline_wins_unless_the_primary_works) {
  const auto with = [](const NodeView& old, const std::string& text) {
    std::string letters;
    for (std::size_t i = 0; i < text.size(); i += 2) letters += text[i];
    auto seen = observed(letters);
    for (std::size_t id = 0; id < seen.size(); ++id)
      seen[id].timeline = static_cast<std::uint32_t>(text[2 * id + 1] - '0');
    return next_view(old, backends(seen.size()), Clustering::Streaming, true, seen, 100,
                     incumbent_of(old));
  };
  for (const Row& row : {
           Row{"from the start", {"P1P2S2"}, "!PS 1"},
           Row{"a working primary stays", {"P1S1S1", "P1P2S1"}, "P!S 0"},
           Row{"... but not while it is in doubt", {"P1S1S1", "q1S1S1", "q1P2S1"}, "!PS 1"},
           Row{"... or restarts", {"P1S1S1", "w1S1S1", "w1P2S1", "P1P2S2"}, "!PS 1"},
           Row{"a copy on the same timeline", {"P1S1S1", "P1P1S1"}, "P!S 0"},
           Row{"two were promoted", {"P1S1S1", "p1P2P2"}, "p!! -1"},
           Row{"until one is down", {"P1P1S1", "p1P1S1"}, "pPS 1"},
           Row{"one in doubt keeps its place before an equal", {"P1S1S1", "q1P1S1"}, "!!S 0"},
       }) {
    NodeView view;
    for (const std::string& text : row.observations) view = with(view, text);
    EXPECT_EQ(told(view), row.told) << row.what;
  }
  EXPECT_TRUE(with({}, "P3P3")
                  .nodes[1]
                  .reason.view()
                  .starts_with("it is writable, and so is another node on the same timeline"))
      << "it says so";
}

TEST(NextView, in_doubt_and_still_answering) {
  std::vector<Observation> seen = observed("qtt");
  seen[0].saturated = seen[1].saturated = true;
  const NodeView view =
      next_view(next({}, "PSS"), backends(3), Clustering::Streaming, true, seen, 100);
  EXPECT_EQ(told(view), "!!! 0");
  EXPECT_TRUE(view.nodes[0].keeps_connections());
  EXPECT_TRUE(view.nodes[1].keeps_connections());
  EXPECT_FALSE(view.nodes[1].usable());
  EXPECT_FALSE(view.nodes[2].keeps_connections());
  // A second writable server is in doubt for another reason: nobody stays connected to it.
  seen = observed("PPS");
  seen[1].saturated = true;
  EXPECT_FALSE(next_view(next({}, "PSS"), backends(3), Clustering::Streaming, true, seen, 100)
                   .nodes[1]
                   .keeps_connections());
}

// Who was overtaken is detached until it follows, or an operator says otherwise.
TEST(NextView, Fenced) {
  NodeView old = next({}, "PSS");
  old.nodes[0].admin = NodeAdmin::Fenced;
  NodeView view = next(old, "PPS");
  EXPECT_EQ(view.primary, 1);
  EXPECT_TRUE(view.nodes[0].fenced());
  view = next(view, "SPS");
  EXPECT_TRUE(view.nodes[0].reason.view().starts_with("it is fenced"));
  view.nodes[0].admin = NodeAdmin::Ready;
  EXPECT_FALSE(next(view, "SPS").nodes[0].fenced());
}

// Without roles, the first node that is up is the primary.
TEST(NextView, ByPlace) {
  struct Place {
    const char* what;
    Clustering clustering;
    bool roles_known;
    std::vector<std::string> observations;
    const char* told;
  };
  for (const Place& row : {
           Place{"no user to ask with", Clustering::Streaming, false, {"uuu"}, "PUU 0"},
           Place{"the first is down", Clustering::Streaming, false, {"uuu", "duu"}, "uPU 1"},
           Place{"the first is back", Clustering::Streaming, false, {"uuu", "duu", "uuu"}, "UPU 1"},
           Place{"what was seen before counts no more",
                 Clustering::Streaming,
                 false,
                 {"SPS"},
                 "PUU 0"},
           Place{"raw", Clustering::Raw, true, {"PPP"}, "PUU 0"},
           Place{"raw, the first is down", Clustering::Raw, true, {"PPP", "pPP"}, "uPU 1"},
           Place{"logical: the others may be read", Clustering::Logical, true, {"PPP"}, "PSS 0"},
           Place{"logical, the first is down", Clustering::Logical, true, {"PPP", "pPP"}, "sPS 1"},
           Place{"nothing is up", Clustering::Raw, true, {"ppp"}, "uuu -1"},
           Place{"nothing was checked yet", Clustering::Logical, true, {"???"}, "??? -1"},
       }) {
    NodeView view;
    for (const std::string& letters : row.observations)
      view = next(view, letters, row.clustering, row.roles_known);
    EXPECT_EQ(told(view), row.told) << row.what;
  }
}

TEST(NextView, AlwaysPrimary) {
  auto configured = backends(3);
  configured[1].always_primary = true;
  const auto with = [&](const std::string& letters) {
    return next_view({}, configured, Clustering::Streaming, true, observed(letters), 100);
  };
  EXPECT_EQ(told(with("SSS")), "SPS 1") << "whatever it says of itself";
  EXPECT_EQ(told(with("PSS")), "!PS 1") << "another writable one is not read";
  EXPECT_EQ(told(with("uuu")), "UPU 1");
  EXPECT_EQ(with("SsS").primary, -1) << "not while it is down";
}

TEST(NextView, Reasons) {
  const NodeView view = next(next({}, "PSS?"), "PPsu");
  EXPECT_EQ(view.nodes[0].reason.view(), "");
  EXPECT_EQ(view.nodes[1].reason.view(), "it is writable, but another node is the primary");
  EXPECT_EQ(view.nodes[2].reason.view(), "it refuses connections");
  EXPECT_EQ(next({}, "?").nodes[0].reason.view(), "not checked yet");
  const NodeView silent = next({}, "Pt");
  EXPECT_EQ(silent.nodes[1].status, NodeStatus::Suspect);
  EXPECT_EQ(silent.nodes[1].reason.view(), "it does not answer");
  EXPECT_EQ(next(view, "PSS?").nodes[1].reason.view(), "") << "gone with its cause";
}

TEST(NextView, WhatHealthBelieves) {
  auto seen = observed("PS");
  seen[1].saturated = true;
  EXPECT_TRUE(
      next_view({}, backends(2), Clustering::Streaming, true, seen, 100).nodes[1].saturated);
  seen = observed("Ps");
  EXPECT_FALSE(next_view({}, backends(2), Clustering::Streaming, true, seen, 100).nodes[1].frozen);
  seen[1].answer = Answer::Silent;
  EXPECT_TRUE(next_view({}, backends(2), Clustering::Streaming, true, seen, 100).nodes[1].frozen);
}

// After a reload that gives a node another address, what was seen of the old one counts no more.
TEST(NextView, AnotherServerIsNotKnownYet) {
  const NodeView old = next({}, "PS");
  auto configured = backends(2);
  configured[1].port = 6000;
  NodeView view = next_view(old, configured, Clustering::Streaming, true, observed("PS"), 100);
  EXPECT_EQ(view.nodes[1].status, NodeStatus::Unknown);
  EXPECT_EQ(view.nodes[1].address.view(), "") << "the old host with the new port is nobody";
  // What an operator has said of a server goes with it.
  NodeView detached = old;
  detached.nodes[1].admin = NodeAdmin::Detached;
  configured = backends(2);
  std::swap(configured[0], configured[1]);
  view = next_view(detached, configured, Clustering::Streaming, true, observed("PS"), 100);
  EXPECT_EQ(view.nodes[0].admin, NodeAdmin::Detached);
  EXPECT_EQ(view.nodes[1].admin, NodeAdmin::Ready);
  configured = backends(2);
  configured[0].hostname = "elsewhere";
  view = next_view(old, configured, Clustering::Streaming, true, observed("PS"), 100);
  EXPECT_EQ(view.primary, -1);
}

// Who has come back beside a newer primary never takes its place again by itself, also when that is
// gone.
TEST(NextView, AnOvertakenPrimary) {
  auto seen = observed("PP");
  seen[0].timeline = 1;
  seen[1].timeline = 2;
  const NodeView both = next_view({}, backends(2), Clustering::Streaming, true, seen, 100);
  EXPECT_EQ(both.primary, 1);
  EXPECT_TRUE(both.nodes[0].overtaken() && !both.nodes[1].overtaken());
  auto alone = observed("Pp");
  alone[0].timeline = 1;
  alone[1].timeline = 2;
  NodeView left = next_view(both, backends(2), Clustering::Streaming, true, alone, 100);
  EXPECT_EQ(left.primary, -1);
  EXPECT_NE(left.nodes[0].reason.view().find("PROMOTE NODE 0 FORCE"), std::string_view::npos);
  left.nodes[0].exclusion = shmem::Exclusion::None; // an operator has forced it
  EXPECT_EQ(next_view(left, backends(2), Clustering::Streaming, true, alone, 100).primary, 0);
  auto rebuilt = observed("SP");
  EXPECT_FALSE(
      next_view(both, backends(2), Clustering::Streaming, true, rebuilt, 100).nodes[0].overtaken());
}

TEST(NextView, DetachedNodes) {
  NodeView old = next({}, "PSS");
  old.nodes[1].admin = NodeAdmin::Detached;
  NodeView view = next(old, "PSS");
  EXPECT_FALSE(view.nodes[1].usable());
  EXPECT_FALSE(view.nodes[1].was_away);
  EXPECT_EQ(view.nodes[1].reason.view(), "it is detached");
  view = next(next(view, "PsS"), "PSS");
  EXPECT_TRUE(view.nodes[1].was_away);
  view.nodes[1].admin = NodeAdmin::Ready;
  view = next(view, "PSS");
  EXPECT_TRUE(view.nodes[1].usable());
  EXPECT_FALSE(view.nodes[1].was_away);
  EXPECT_EQ(view.nodes[1].reason.view(), "");
  old = next({}, "PPP", Clustering::Raw);
  old.nodes[0].admin = NodeAdmin::Draining;
  EXPECT_EQ(next(old, "PPP", Clustering::Raw).primary, 1) << "the next one takes the place";
}

TEST(NextView, Quarantine) {
  auto configured = backends(2);
  configured[1].allow_to_failover = false;
  EXPECT_TRUE(next_view({}, configured, Clustering::Streaming, true, observed("Ps"), 100)
                  .nodes[1]
                  .quarantined());
  EXPECT_FALSE(next_view({}, configured, Clustering::Streaming, true, observed("PS"), 100)
                   .nodes[1]
                   .quarantined());
  EXPECT_FALSE(next({}, "Ps").nodes[1].quarantined());
}

TEST(NextView, WhatIsConfigured) {
  auto configured = backends(2);
  configured[1].weight = 2.5;
  configured[1].application_name = "reader";
  configured[1].allow_to_failover = false;
  const NodeView view = next_view({}, configured, Clustering::Streaming, true, observed("PS"), 100);
  EXPECT_EQ(view.nodes[1].hostname.view(), "host1");
  EXPECT_EQ(view.nodes[1].port, 5433);
  EXPECT_EQ(view.nodes[1].weight, 2.5);
  EXPECT_EQ(view.nodes[1].application_name.view(), "reader");
  EXPECT_FALSE(view.nodes[1].allow_to_failover);
  EXPECT_TRUE(view.nodes[0].allow_to_failover);
  EXPECT_EQ(view.nodes[1].address.view(), "10.0.0.1");
  configured[1].weight = 0;
  EXPECT_EQ(
      next_view(view, configured, Clustering::Streaming, true, observed("PS"), 100).nodes[1].weight,
      0)
      << "a reload";
}

TEST(NextView, WhatIsKept) {
  NodeView old = next({}, "PS");
  old.nodes[1].seen_connected = true;
  old.nodes[1].admin = NodeAdmin::Draining;
  const NodeView view = next(next(old, "Ps"), "PS");
  EXPECT_TRUE(view.nodes[1].seen_connected);
  EXPECT_EQ(view.nodes[1].admin, NodeAdmin::Draining);
  EXPECT_FALSE(view.nodes[0].seen_connected);
}

TEST(NextView, TheTimeOfTheLastChange) {
  const auto at = [](const NodeView& old, const std::string& letters, std::int64_t now) {
    return next(old, letters, Clustering::Streaming, true, now);
  };
  NodeView view = at({}, "PS", 100);
  EXPECT_EQ(view.nodes[1].changed_at, 100);
  view = at(view, "PS", 110);
  EXPECT_EQ(view.nodes[1].changed_at, 100);
  view = at(view, "Ps", 120);
  EXPECT_EQ(view.nodes[0].changed_at, 100);
  EXPECT_EQ(view.nodes[1].changed_at, 120);
  view = at(view, "Ps", 130);
  EXPECT_EQ(view.nodes[1].changed_at, 120);
  view = at(view, "SP", 140);
  EXPECT_EQ(view.nodes[0].changed_at, 140) << "a change of role";
  EXPECT_EQ(view.nodes[1].changed_at, 140);
  view = at(view, "PP", 150);
  view = at(view, "PP", 160);
  EXPECT_EQ(view.nodes[0].changed_at, 150) << "a second writable server is marked once";
}

TEST(NextView, HolesAndEnds) {
  auto configured = backends(3);
  configured[1].port = 0;
  NodeView view = next_view({}, configured, Clustering::Streaming, true, observed("PSS"), 100);
  EXPECT_EQ(told(view), "P-S 0");
  // A slot that is given up leaves nothing behind; one that is new is as if never seen.
  view = next_view(view, backends(1), Clustering::Streaming, true, observed("P"), 100);
  EXPECT_EQ(told(view), "P 0");
  EXPECT_EQ(view.nodes[2].status, NodeStatus::Unused);
  EXPECT_EQ(told(next_view(view, backends(3), Clustering::Streaming, true, observed("P"), 100)),
            "P?? 0")
      << "fewer observations than nodes";
  EXPECT_EQ(
      next_view({}, backends(shmem::kMaxNodes + 5), Clustering::Streaming, true, observed("P"), 100)
          .count,
      shmem::kMaxNodes);
}

TEST(NextView, a_server_of_another_cluster_has_no_role) {
  const NodeView known = next({}, "PS");
  for (const auto& [letters, primary] :
       {std::pair("PSS", 0), {"PSP", 0}, {"PsP", 0}, {"psP", -1}}) {
    std::vector<Observation> seen = observed(letters);
    for (Observation& one : seen) one.system = one.timeline = 1;
    seen[2].system = seen[2].timeline = 9;
    const NodeView view = next_view(known, backends(3), Clustering::Streaming, true, seen, 100);
    EXPECT_EQ(view.primary, primary) << letters;
    EXPECT_FALSE(view.nodes[2].usable()) << letters;
  }
}

TEST(NextView, a_primary_that_was_initialized_again_yields_to_a_standby_with_the_data) {
  const NodeView known = next({}, "PSS");
  for (const auto& [letters, is_drained, primary] :
       {std::tuple("PSS", false, -1), {"PsS", false, -1}, {"Pss", false, 0}, {"PSS", true, 0}}) {
    std::vector<Observation> seen = observed(letters);
    for (Observation& one : seen) one.system = one.timeline = 1;
    seen[0].system = 9;
    const Incumbent last{.node = 0, .may_be_upgraded = is_drained, .last_system = 1};
    EXPECT_EQ(next_view(known, backends(3), Clustering::Streaming, true, seen, 100, last).primary,
              primary)
        << letters;
  }
}

} // namespace
} // namespace weir::cluster
