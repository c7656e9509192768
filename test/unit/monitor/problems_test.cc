#include "monitor/problems.h"

#include <gtest/gtest.h>

#include <functional>

namespace weir::monitor {
namespace {

constexpr std::int64_t kDay = 86400;

Snapshot healthy() {
  Snapshot now;
  now.failover_mode = "armed";
  now.max_clients = 100;
  now.clients = 90;
  now.slot_warning_bytes = 1000;
  now.certificates = {{"client_tls", "a.crt", 30 * kDay}};
  now.members = {{0, "a", "LEADER", true, true}, {1, "b", "STANDBY", true, false}};
  now.quorum = true;
  now.waiting_seconds = 9;
  now.recent_login_failures = 10;
  now.nodes.resize(2);
  now.nodes[0].primary = true;
  now.nodes[0].status = now.nodes[1].status = "up";
  now.nodes[0].inactive_slots["small"] = 999;
  now.nodes[0].recent.times[0] = 100;
  now.nodes[0].recent.errors = 10;
  now.nodes[1].id = 1;
  now.nodes[1].lag = {5000, 2'000'000, 1};
  return now;
}

TEST(Problems, APromotionIsAdvisedOnlyIfAServerAnswers) {
  Snapshot now = healthy();
  now.nodes[0].primary = false;
  now.nodes[0].unreachable = true;
  EXPECT_NE(find_problems(now).at(0).message.find("PROMOTE NODE"), std::string::npos);
  now.nodes[1].unreachable = true;
  EXPECT_NE(find_problems(now).at(0).message.find("No server answers"), std::string::npos);
}

TEST(Problems, UnderPatroniTheFixesAreItsCommands) {
  const std::vector<std::function<void(Snapshot&)>> faults{
      [](Snapshot& s) { s.nodes[0].primary = false; },
      [](Snapshot& s) { s.nodes[1].second_primary = true; },
      [](Snapshot& s) { s.nodes[1].fenced = true; },
      [](Snapshot& s) { s.nodes[1].not_following = true; }};
  for (const auto& fault : faults) {
    Snapshot now = healthy();
    now.failover_mode = "off";
    now.failover.has_patroni = true;
    fault(now);
    const std::string message = find_problems(now).at(0).message;
    EXPECT_NE(message.find("patronictl list"), std::string::npos) << message;
    EXPECT_EQ(message.find("PROMOTE"), std::string::npos) << message;
    EXPECT_EQ(message.find("rejoin"), std::string::npos) << message;
  }
}

TEST(Problems, UnderPatroniNoFixNamesTheNodeList) {
  Snapshot now = healthy();
  now.nodes[1].status = "down";
  EXPECT_TRUE(find_problems(now).at(0).message.contains("backend_hostname1"));
  now.failover.has_patroni = true;
  EXPECT_EQ(find_problems(now).at(0).message, "Node 1 is down.");
}

TEST(Problems, EachConditionIsReportedOnceWithItsSeverity) {
  struct Case {
    const char* expected;
    std::function<void(Snapshot&)> change;
  };
  const std::vector<Case> cases{
      {"", [](Snapshot&) {}},
      {"", [](Snapshot& s) { s.nodes.clear(); }}, // only entries with host=
      {"", [](Snapshot& s) { s.failover_mode = "off"; }},
      {"critical not_ready;", [](Snapshot& s) { s.not_ready = "no node is up"; }},
      {"critical no_primary;", [](Snapshot& s) { s.nodes[0].primary = false; }},
      {"critical failover_blocked;", [](Snapshot& s) { s.failover_mode = "blocked"; }},
      {"warning failover_paused;", [](Snapshot& s) { s.failover_mode = "paused"; }},
      {"warning paused;", [](Snapshot& s) { s.paused_databases = {""}; }},
      {"warning descriptor_limit;", [](Snapshot& s) { s.full_children = 1; }},
      {"warning descriptor_limit;", [](Snapshot& s) { s.lacks_descriptors = true; }},
      {"warning database_disabled;", [](Snapshot& s) { s.disabled_databases = {"app"}; }},
      {"critical second_primary;",
       [](Snapshot& s) { s.nodes[1].second_primary = s.nodes[1].fenced = true; }},
      {"warning node_fenced;", [](Snapshot& s) { s.nodes[1].fenced = true; }},
      {"warning node_not_following;", [](Snapshot& s) { s.nodes[1].not_following = true; }},
      {"warning node_not_up;", [](Snapshot& s) { s.nodes[1].status = "down"; }},
      {"warning node_not_up;",
       [](Snapshot& s) {
         s.nodes[1].status = "down";
         s.nodes[1].not_following = true;
       }},
      {"warning node_not_up;", [](Snapshot& s) { s.nodes[1].status = "suspect"; }},
      {"warning node_not_up;", [](Snapshot& s) { s.nodes[1].status = "drained"; }},
      {"warning node_not_up;", [](Snapshot& s) { s.nodes[1].status = "unknown"; }},
      {"warning replay_blocked;", [](Snapshot& s) { s.nodes[1].replay_blocked = true; }},
      {"warning node_full;", [](Snapshot& s) { s.nodes[1].saturated = true; }},
      {"warning check_query_fails;", [](Snapshot& s) { s.nodes[1].failed_queries = 1; }},
      {"warning replication_lag;", [](Snapshot& s) { s.nodes[1].lag.microseconds = 31'000'000; }},
      {"warning replication_lag;", [](Snapshot& s) { s.lag_limit_bytes = 4999; }},
      {"warning replication_lag;", [](Snapshot& s) { s.lag_limit_us = 1'000'000; }},
      {"",
       [](Snapshot& s) { s.lag_limit_bytes = s.lag_limit_us = s.nodes[1].lag.bytes = 1 << 30; }},
      {"warning node_errors;", [](Snapshot& s) { ++s.nodes[0].recent.errors; }},
      {"warning node_slow;", [](Snapshot& s) { s.nodes[0].recent.times.back() = 2; }},
      {"", [](Snapshot& s) { s.nodes[1].recent.errors = s.nodes[1].recent.times.back() = 59; }},
      {"",
       [](Snapshot& s) {
         s.nodes[0].recent.times.back() = 2;
         s.nodes[0].changed_at = s.time - 1;
       }},
      {"warning logical_slot;", [](Snapshot& s) { s.failover.slot_problem.assign("a slot"); }},
      {"warning inactive_slot;", [](Snapshot& s) { s.slot_warning_bytes = 999; }},
      {"", [](Snapshot& s) { s.slot_warning_bytes = 0; }},
      {"warning client_limit;", [](Snapshot& s) { ++s.clients; }},
      {"", [](Snapshot& s) { s.max_clients = 0; }},
      {"warning clients_waiting;", [](Snapshot& s) { ++s.waiting_seconds; }},
      {"warning statement_fills_pool;", [](Snapshot& s) { s.filling_statements.emplace_back(); }},
      {"warning statement_limited;",
       [](Snapshot& s) {
         s.statement_limits = {{1, 0, true}};
       }},
      {"",
       [](Snapshot& s) {
         s.statement_limits = {{1, 0, false}};
       }},
      {"warning login_failures;", [](Snapshot& s) { ++s.recent_login_failures; }},
      {"warning no_quorum;", [](Snapshot& s) { s.quorum = false; }},
      {"warning member_absent;", [](Snapshot& s) { s.members[1].present = false; }},
      {"warning budget_disconnected;", [](Snapshot& s) { s.coordination = "disconnected"; }},
      {"warning certificate;", [](Snapshot& s) { s.time = 1; }},
      {"critical certificate;", [](Snapshot& s) { s.time = 30 * kDay; }},
      {"critical certificate;warning failover_paused;",
       [](Snapshot& s) {
         s.failover_mode = "paused";
         s.certificates = {{"client_ca", "ca.crt", 0}, {"server_ca", "ca.crt", 0}};
       }},
  };
  for (const Case& one : cases) {
    Snapshot now = healthy();
    one.change(now);
    std::string found;
    for (const Problem& problem : find_problems(now))
      found.append(urgency_name(problem.urgency)).append(" ").append(problem.code).append(";");
    EXPECT_EQ(found, one.expected) << "case " << &one - cases.data();
  }
}

} // namespace
} // namespace weir::monitor
