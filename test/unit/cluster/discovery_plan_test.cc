#include "cluster/discovery/discovery_plan.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "common/config/database_route.h"
#include "common/config/loader.h"

namespace weir::cluster {
namespace {

using namespace std::chrono_literals;
using Origin = DiscoveryCandidate::Origin;
constexpr std::uint64_t kOurSystem = 77;

config::Config loaded_from(const std::string& text) {
  const auto outcome = config::load_with(
      {"test.conf", {}, {}}, [&](const std::string&) { return Result<std::string>(text); });
  EXPECT_NE(outcome.config, nullptr) << outcome.errors.at(0).message;
  return *outcome.config;
}

std::string configured_node(int id, const std::string& host) {
  const std::string n = std::to_string(id);
  return "backend_hostname" + n + " = '" + host + "'\nbackend_port" + n + " = 5432\n";
}

// Node 0 is the configured primary "db", and node 1 the discovered standby "a".
struct DiscoveryWorld {
  DiscoveryWorld() {
    candidates.push_back({{"a", 5432}});
    sync();
  }

  void sync() {
    config = config::with_discovered(loaded_from(file), discovered);
    *view = {};
    view->count = static_cast<int>(config.backends.size());
    view->primary = view->count > 0 ? 0 : -1;
    seen.assign(config.backends.size(), {});
    for (std::size_t id = 0; id < seen.size(); ++id) {
      if (config.backends[id].port == 0) continue;
      view->nodes[id].hostname.assign(config.backends[id].hostname);
      view->nodes[id].port = seen[id].port = 5432;
      view->nodes[id].status = shmem::NodeStatus::Up;
      seen[id].answer = shmem::Answer::Ok;
      seen[id].belief = shmem::Belief::Up;
      seen[id].system = kOurSystem;
      seen[id].started_at = 1000 + static_cast<int>(id);
      seen[id].in_recovery = id == 0 ? 0 : 1;
      seen[id].streams = id != 0;
    }
  }
  void stop(int id) {
    seen[static_cast<std::size_t>(id)].belief = shmem::Belief::Down;
    view->at(id).status = shmem::NodeStatus::Down;
    if (view->primary == id) view->primary = -1;
  }
  void offer(const std::string& host, ServerIdentity identity, Origin origin = Origin::Source) {
    candidates.push_back({{host, 5432}, origin, "", identity});
  }
  // The nodes after a plan that is made `later` than the one before.
  std::string plan(std::chrono::seconds later = 0s) {
    now += later;
    const DiscoveryPlan made =
        plan_discovery(discovered, memory, {config, *view, seen, candidates, source_works, now});
    discovered = made.discovered;
    memory = made.memory;
    problem = made.problems.empty() ? "" : made.problems.front();
    std::string nodes;
    for (const auto& [id, node] : discovered.nodes) nodes += std::to_string(id) + node.server.host;
    return nodes;
  }

  std::string file = "backend_discovery = replication\n" + configured_node(0, "db");
  config::Discovered discovered{kOurSystem, {{1, {{"a", 5432}}}}, {}};
  config::Config config;
  std::unique_ptr<shmem::NodeView> view = std::make_unique<shmem::NodeView>();
  std::vector<shmem::Observation> seen;
  std::vector<DiscoveryCandidate> candidates;
  DiscoveryMemory memory;
  bool source_works = true;
  Monotonic now = Monotonic{} + 1h;
  std::string problem;
};

struct DiscoveryCase {
  std::string name;
  std::function<void(DiscoveryWorld&)> change;
  std::string at_once;
  std::string after_delay;
  std::string problem{};
};

void check_discovery_cases(const std::vector<DiscoveryCase>& cases) {
  for (const DiscoveryCase& one : cases) {
    SCOPED_TRACE(one.name);
    DiscoveryWorld world;
    one.change(world);
    EXPECT_EQ(world.plan(), one.at_once);
    EXPECT_EQ(world.problem.empty(), one.problem.empty()) << world.problem;
    EXPECT_NE(world.problem.find(one.problem), std::string::npos) << world.problem;
    if (one.after_delay.empty() && one.at_once != "1a") continue;
    EXPECT_EQ(world.plan(kRemovalDelay - 1s), one.at_once);
    EXPECT_EQ(world.plan(1s), one.after_delay);
  }
}

TEST(DiscoveryPlan, which_candidates_become_nodes) {
  using W = DiscoveryWorld;
  check_discovery_cases({
      {"a standby",
       [](W& w) {
         w.offer("b", {kOurSystem, 5, true});
       },
       "1a2b", ""},
      {"not probed",
       [](W& w) {
         w.candidates.push_back({{"b", 5432}});
       },
       "1a", "1a"},
      {"another cluster",
       [](W& w) {
         w.offer("b", {1, 5, true});
       },
       "1a", "1a", "another cluster"},
      {"delayed",
       [](W& w) {
         w.offer("b", {kOurSystem, 5, true, true});
       },
       "1a", "1a", "delayed"},
      {"a second primary",
       [](W& w) {
         w.offer("b", {kOurSystem, 5});
       },
       "1a", "1a", "writable"},
      {"a new primary",
       [](W& w) {
         w.stop(0);
         w.offer("b", {kOurSystem, 5});
       },
       "1a2b", ""},
      {"the primary's other address",
       [](W& w) {
         w.offer("b", {kOurSystem, 1000});
       },
       "1a", "1a"},
      {"two addresses of one server",
       [](W& w) {
         w.offer("b", {kOurSystem, 5, true});
         w.offer("c", {kOurSystem, 5, true});
       },
       "1a2b", ""},
      {"a member of a load balancer",
       [](W& w) {
         w.seen[1].several_servers = true;
         w.offer("b", {kOurSystem, 1001, true});
       },
       "1a2b", ""},
      {"the standby of an entry",
       [](W& w) {
         w.offer("b", {kOurSystem, 5, true}, Origin::Entry);
       },
       "1a", "1a"},
  });
}

TEST(DiscoveryPlan, which_nodes_are_removed) {
  using W = DiscoveryWorld;
  const auto unlist_in_dns = [](W& w) {
    w.config.backend_discovery = "dns";
    w.candidates.clear();
  };
  check_discovery_cases({
      {"stopped", [](W& w) { w.stop(1); }, "1a", ""},
      {"drained and stopped",
       [](W& w) {
         w.stop(1);
         w.view->at(1).drain.stamp = 1;
       },
       "1a", "1a"},
      {"starting",
       [](W& w) {
         w.stop(1);
         w.seen[1].answer = shmem::Answer::Starting;
       },
       "1a", "1a"},
      {"stopped with the primary",
       [](W& w) {
         w.stop(1);
         w.stop(0);
       },
       "1a", "1a"},
      {"the source fails",
       [](W& w) {
         w.stop(1);
         w.source_works = false;
       },
       "1a", "1a"},
      {"it streams through a relay", [](W& w) { w.candidates.clear(); }, "1a", "1a"},
      {"it does not stream",
       [](W& w) {
         w.candidates.clear();
         w.seen[1].streams = false;
       },
       "1a", ""},
      {"not in DNS", unlist_in_dns, "1a", ""},
      {"stopped, but in DNS",
       [](W& w) {
         w.config.backend_discovery = "dns";
         w.stop(1);
       },
       "1a", "1a"},
      {"the primary, not in DNS",
       [&](W& w) {
         unlist_in_dns(w);
         w.view->primary = 1;
       },
       "1a", "1a"},
      {"another cluster has its address",
       [](W& w) {
         w.stop(0);
         w.seen[1].system = 1;
       },
       "", ""},
      {"node 0 is another cluster now", [](W& w) { w.seen[0].system = 1; }, "", ""},
  });
}

TEST(DiscoveryPlan, an_outage_of_the_source_restarts_the_delay) {
  DiscoveryWorld world;
  world.stop(1);
  world.plan();
  world.source_works = false;
  world.plan(kRemovalDelay);
  world.source_works = true;
  EXPECT_EQ(world.plan(1s), "1a");
}

TEST(DiscoveryPlan, a_full_table_is_reported_and_a_freed_number_is_reused) {
  DiscoveryWorld world;
  for (int i = 2; i <= config::kNodeNumbers; ++i)
    world.offer("h" + std::to_string(i), {kOurSystem, i, true});
  world.plan();
  EXPECT_EQ(world.discovered.nodes.size(), 127U);
  EXPECT_NE(world.problem.find("all 128 node numbers"), std::string::npos);
  world.sync();
  world.stop(1);
  world.plan();
  world.plan(kRemovalDelay);
  EXPECT_EQ(world.discovered.nodes.at(1).server.host, "h128");
  EXPECT_EQ(world.problem, "");
}

TEST(DiscoveryPlan, a_server_that_returns_gets_its_number_again) {
  DiscoveryWorld world;
  world.memory.removed[5] = {"b", 5432};
  world.offer("b", {kOurSystem, 5, true});
  EXPECT_EQ(world.plan(), "1a5b");
}

TEST(DiscoveryPlan, entries_are_routed_once_their_server_is_the_primary_node) {
  DiscoveryWorld world;
  world.file = "[databases]\nshop = host=db dbname=x\nother = host=lone\nlocal = dbname=y\n"
               "[pgbouncer]\nbackend_discovery = replication\nauth_user = lookup\n";
  world.discovered = {};
  world.candidates.clear();
  world.sync();
  EXPECT_EQ(world.config.sr_check_user, "lookup");
  world.offer("lone", {1, 9}, Origin::Entry);
  world.offer("db", {kOurSystem, 1000, false, false, true}, Origin::Entry);
  EXPECT_EQ(world.plan(), "0db");
  world.sync();
  EXPECT_TRUE(config::database_route(world.config, "shop")->direct());
  world.plan();
  world.sync();
  EXPECT_FALSE(config::database_route(world.config, "shop")->direct());
  EXPECT_EQ(config::database_route(world.config, "shop")->dbname, "x");
  EXPECT_TRUE(config::database_route(world.config, "other")->direct());
  EXPECT_TRUE(config::database_route(world.config, "local")->direct());

  const auto moved =
      loaded_from("[databases]\nshop = host=new\n[pgbouncer]\nbackend_discovery = dns");
  EXPECT_EQ(config::fit_discovered(world.discovered, moved), config::Discovered{});
}

TEST(DiscoveryPlan, candidates_of_several_clusters_need_a_choice) {
  DiscoveryWorld world;
  world.file = "backend_discovery = dns\n";
  world.discovered = {};
  world.sync();
  world.offer("b", {1, 5});
  world.offer("c", {2, 6});
  EXPECT_EQ(world.plan(), "");
  EXPECT_NE(world.problem.find("several clusters"), std::string::npos);
}

TEST(DiscoveryPlan, a_cluster_is_replaced_only_when_it_is_gone_and_dns_agrees) {
  using W = DiscoveryWorld;
  const struct {
    const char* name;
    std::function<void(W&)> change;
    const char* nodes;
  } rows[] = {
      {"recreated", [](W&) {}, "0b1c"},
      {"a node answers", [](W& w) { w.seen[0].belief = shmem::Belief::Up; }, "0a"},
      {"a node is suspect", [](W& w) { w.seen[0].belief = shmem::Belief::Doubtful; }, "0a"},
      {"a node is listed",
       [](W& w) {
         w.candidates.push_back({{"a", 5432}});
       },
       "0a"},
      {"an address is silent",
       [](W& w) {
         w.candidates.push_back({{"d", 5432}});
       },
       "0a"},
      {"two clusters",
       [](W& w) {
         w.offer("d", {2, 9});
       },
       "0a"},
      {"no primary", [](W& w) { w.candidates.erase(w.candidates.begin()); }, "0a"},
      {"DNS fails", [](W& w) { w.source_works = false; }, "0a"},
  };
  for (const auto& [name, change, nodes] : rows) {
    SCOPED_TRACE(name);
    W world;
    world.file = "backend_discovery = dns\n";
    world.discovered = {kOurSystem, {{0, {{"a", 5432}}}}, {}};
    world.candidates.clear();
    world.sync();
    world.stop(0);
    world.offer("b", {1, 5});
    world.offer("c", {1, 6, true});
    change(world);
    EXPECT_EQ(world.plan(), "0a");
    EXPECT_EQ(world.plan(kRemovalDelay - 1s), "0a");
    EXPECT_EQ(world.plan(1s), nodes);
  }
}

TEST(DiscoveryPlan, initdb_on_a_configured_standby_does_not_replace_a_working_cluster) {
  DiscoveryWorld world;
  world.view->primary = 1;
  EXPECT_EQ(world.plan(), "1a");
  world.seen[0].system = 1;
  EXPECT_EQ(world.plan(), "1a");
  EXPECT_EQ(world.discovered.system, kOurSystem);
  world.seen[0].hostname.assign("chosen by a reload");
  EXPECT_EQ(world.plan(), "");
}

TEST(DiscoveryPlan, configured_nodes_displace_discovered_ones) {
  const config::Discovered before{
      kOurSystem, {{1, {{"a", 5432}}}, {2, {{"b", 5432}}}, {3, {{"c", 5432}}}}, {}};
  const std::string file = configured_node(0, "c") + configured_node(1, "new");
  EXPECT_EQ(config::discovered_text(
                config::fit_discovered(before, loaded_from(file + "backend_discovery = dns"))),
            "system\t77\nnode\t2\tb\t5432\t\nnode\t3\ta\t5432\t\n");
  EXPECT_EQ(config::fit_discovered(before, loaded_from(file)), config::Discovered{});
}

TEST(DiscoveryPlan, a_discovered_node_needs_the_system_identifier) {
  DiscoveryWorld world;
  const auto belief = [&](std::uint64_t expected) {
    return screen_discovered(world.seen[1], expected).belief;
  };
  EXPECT_EQ(belief(kOurSystem), shmem::Belief::Up);
  EXPECT_EQ(belief(1), shmem::Belief::Doubtful);
  world.seen[1].system = 0;
  EXPECT_EQ(belief(0), shmem::Belief::Doubtful);
}

TEST(DiscoveryPlan, proxies_that_share_node_numbers_discover_nothing) {
  DiscoveryWorld world;
  world.config.use_watchdog = true;
  EXPECT_EQ(config::fit_discovered(world.discovered, world.config), config::Discovered{});
}

TEST(DiscoveryPlan, a_port_in_an_application_name) {
  EXPECT_EQ(port_in_application_name("15/main:5433"), 5433);
  for (const char* name : {"", "5433", "a:", "a:22", "a:70000", "a:5433x", "a:-5433"})
    EXPECT_EQ(port_in_application_name(name), std::nullopt) << name;
}

} // namespace
} // namespace weir::cluster
