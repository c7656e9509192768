#include "test/history/deployment.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <future>
#include <mutex>
#include <stdexcept>

#include "test/history/statements.h"
#include "test/support/shown.h"
#include "test/support/statement_total.h"
#include "test/support/upgrade_command.h"

namespace weir::test::history {
namespace {

constexpr std::chrono::seconds kElectionPatience{90};
constexpr int kMembers = 3; // of a watchdog cluster
constexpr const char* kSynchronousStandbys = "ANY 1 (n0, n1, n2)";

// Polls slowly, because each of these conditions opens connections.
bool await(const std::string& what, const std::function<bool()>& condition) {
  const auto paced = [&] {
    if (condition()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    return false;
  };
  return expect_soon(what, paced, kElectionPatience);
}

// etcd uses the member's port and the next one.
int reserve_port_pair() {
  for (;;) {
    const int first = reserve_port();
    if (reserve_port() == first + 1) return first;
  }
}

void kill_tree(Pgweir& proxy) {
  proxy.signal(SIGSTOP); // so that the parent starts no replacement
  const std::vector<pid_t> tree = process_tree(proxy.pid());
  for (const pid_t pid : tree) ::kill(pid, SIGKILL);
  proxy.wait_end();
  wait_until([&] { return std::none_of(tree.begin(), tree.end(), process_exists); });
  ::unlink(proxy.pid_file().c_str()); // wait_ready() looks for it
}

// -1 while the proxy knows of none.
int leader_of(const Pgweir& proxy) {
  for (int member = 0; member < kMembers; ++member) {
    if (shown(proxy, member, "state", "SHOW POOL_WATCHDOG") == "LEADER") return member;
  }
  return -1;
}

// The command is refused until a target that was killed streams again.
Answer request_switchover(const Pgweir& proxy, int target) {
  Connection console(proxy.conninfo("postgres", "pgweir"));
  Answer answer;
  await("a switchover is possible", [&] {
    answer = console.exec(fmt::format("SWITCHOVER TO {}", target));
    return answer.message.find("does not follow the primary") == std::string::npos;
  });
  return answer;
}

// -1 while there is none.
int primary_of(const Pgweir& proxy) {
  for (int node = 0; node < kNodes; ++node) {
    if (shown(proxy, node, "role") == "primary" && !is_down(proxy, node)) return node;
  }
  return -1;
}

} // namespace

Deployment::Deployment(RunState& state, Topology topology, const Settings& settings, unsigned seed)
    : state_(state), topology_(topology), random_(seed, 0) {
  configure_servers();
  start_proxies(settings, seed);
  for (int node = 0; node < kNodes; ++node) state_.nodes.push_back(cluster_.conninfo(node));
  for (const auto& proxy : proxies_) state_.proxies.push_back(proxy->conninfo());
}

std::string Deployment::sql(int node, const std::string& statement) const {
  return Connection(cluster_.conninfo(node, "postgres")).value(statement);
}

// Sets the parameter from which a read learns its node.
void Deployment::label(int node) const {
  Connection server(cluster_.conninfo(node, "postgres"));
  server.must("SET history.node = 0"); // ALTER SYSTEM accepts only a parameter that it knows
  server.must(fmt::format("ALTER SYSTEM SET history.node = {}", node));
  server.must("SELECT pg_reload_conf()");
  await("the node is labeled", [&] {
    return sql(node, "SELECT current_setting('history.node', true)") == std::to_string(node);
  });
}

void Deployment::configure_servers() {
  const bool synchronous = topology_ == Topology::Failovers;
  sql(0, fmt::format("ALTER ROLE app SET synchronous_commit = {}", synchronous ? "on" : "local"));
  Connection owner(cluster_.conninfo(0));
  for (int key = 0; key < kKeys; ++key) owner.must(kSchema.sql(key));
  for (int node = 0; node < kNodes; ++node) {
    if (synchronous) {
      sql(node,
          fmt::format("ALTER SYSTEM SET synchronous_standby_names = '{}'", kSynchronousStandbys));
    }
    label(node);
  }
  // Without the shared template, Cluster sets this parameter on the command line.
  if (synchronous && sql(0, "SHOW synchronous_standby_names") != kSynchronousStandbys)
    throw std::runtime_error("a run with failovers needs `test_cluster start`");
  cluster_.wait_replayed();
}

void Deployment::start_proxies(const Settings& overrides, unsigned seed) {
  Settings common{{"log_per_node_statement", "off"},
                  {"load_balance_repeatable_read", "on"},
                  {"admin_users", "'postgres'"},
                  {"query_wait_timeout", "60"}};
  const bool watchdog = topology_ == Topology::Failovers;
  const unsigned count = watchdog ? kMembers : 2;
  if (watchdog) {
    common["use_watchdog"] = "on";
    common["auto_promote"] = "on";
    common["synchronous_mode"] = "off"; // the servers have their own list
    common["recovery_user"] = "'postgres'";
    for (unsigned id = 0; id < count; ++id) {
      common[fmt::format("hostname{}", id)] = "'127.0.0.1'";
      common[fmt::format("wd_port{}", id)] = std::to_string(reserve_port_pair());
    }
  }
  for (unsigned id = 0; id < count; ++id) {
    // Neighboring proxies differ in each of these, and eight seeds cover all combinations.
    const auto variant = [&](unsigned bit) { return ((seed >> bit) + id) % 2 == 0; };
    Settings settings = common;
    settings["pool_mode"] = id % 2 == 0 ? "'transaction'" : "'session'";
    settings["statement_level_load_balance"] = variant(0) ? "on" : "off";
    settings["primary_weight"] = variant(1) ? "0" : "0.5";
    settings["shared_listen"] = variant(2) ? "on" : "off";
    for (const auto& [name, value] : overrides) settings[name] = value;
    proxies_.push_back(std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{}));
    if (watchdog) proxies_.back()->add_file("pgpool_node_id", fmt::format("{}\n", id));
    proxies_.back()->launch();
  }
  for (const auto& proxy : proxies_) {
    if (!proxy->wait_ready()) throw std::runtime_error("pgweir did not start:\n" + proxy->log());
  }
  await_health();
}

void Deployment::await_health() const {
  await("both standbys stream", [&] {
    return sql(state_.primary,
               "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "2";
  });
  for (const auto& proxy : proxies_) {
    for (int node = 0; node < kNodes; ++node) {
      await(fmt::format("node {} is up", node),
            [&] { return shown(*proxy, node, "status") == "up"; });
    }
    await("the proxy knows the primary", [&] { return primary_of(*proxy) == state_.primary; });
    if (topology_ != Topology::Failovers) continue;
    await("automatic promotion is armed",
          [&] { return shown(*proxy, 0, "automatic_promotion", "SHOW POOL_FAILOVER") == "armed"; });
  }
}

// Until the lease of a killed leader has expired, the others send their commands to it in vain.
void Deployment::await_leader() const {
  await("all members name the same leader", [&] {
    const int leader = leader_of(*proxies_.front());
    const auto agrees = [&](const auto& proxy) { return leader_of(*proxy) == leader; };
    return leader >= 0 && std::ranges::all_of(proxies_, agrees);
  });
}

// What blocks a switchover goes on as soon as it is canceled, so it is recorded before that.
void Deployment::switch_over(const Pgweir& proxy, int target) const {
  await_leader();
  auto request = std::async(std::launch::async, request_switchover, std::cref(proxy), target);
  std::string sessions;
  if (request.wait_for(std::chrono::seconds(15)) == std::future_status::timeout) {
    sessions =
        sql(state_.primary, "SELECT string_agg(concat_ws(' | ', pid, state, now() - state_change, "
                            "wait_event, pg_blocking_pids(pid), left(query, 100)), E'\\n') "
                            "FROM pg_stat_activity WHERE usename = 'app'");
  }
  const Answer answer = request.get();
  EXPECT_TRUE(answer.ok()) << "SWITCHOVER: " << answer.text() << "\n" << sessions;
}

int Deployment::any_standby() {
  return (state_.primary + 1 + random_.below(2)) % kNodes;
}

void Deployment::set_lag(int node, int milliseconds, bool paused) const {
  Connection server(cluster_.conninfo(node, "postgres"));
  server.must(fmt::format("ALTER SYSTEM SET recovery_min_apply_delay = {}", milliseconds));
  server.must(
      fmt::format("SELECT pg_reload_conf(), pg_wal_replay_{}()", paused ? "pause" : "resume"));
}

// One standby stays within the time that a strict read waits, so that standbys can serve reads.
std::string Deployment::change_lag() {
  static constexpr int kShort[] = {0, 0, 3, 10, 20};
  static constexpr int kLong[] = {0, 10, 40, 100, 400};
  const int near = any_standby();
  const int far = 0 + 1 + 2 - state_.primary - near;
  const int near_lag = random_.pick(kShort);
  const int far_lag = random_.pick(kLong);
  const bool paused = random_.one_in(4);
  set_lag(near, near_lag, false);
  set_lag(far, far_lag, paused);
  return fmt::format("node {} lags by {} ms, node {} by {} ms{}", near, near_lag, far, far_lag,
                     paused ? " and is paused" : "");
}

void Deployment::kill_one(const Pgweir& proxy, const std::string& title) {
  std::vector<pid_t> pids;
  const auto is_running = [&] { return !(pids = proxy.processes_named(title)).empty(); };
  if (!await("a " + title + " process runs", is_running)) return;
  const pid_t victim = random_.pick(pids);
  const std::size_t count = pids.size();
  ::kill(victim, SIGKILL);
  await("the " + title + " process is replaced",
        [&] { return !process_exists(victim) && is_running() && pids.size() >= count; });
}

ProxyCounts Deployment::take_counts() {
  for (const auto& proxy : proxies_) {
    counts_.pipelined += statement_total(*proxy, "pipelined");
    counts_.cache_hits += statement_total(*proxy, "cache_hits");
    Connection console(proxy->conninfo("postgres", "pgweir"));
    for (const Row& row : console.exec("SHOW EVENTS").rows)
      counts_.has_discarded_reply |= row[1] == "stale_read" && row[2] != "0";
    console.exec("RESET STATEMENTS");
  }
  return counts_;
}

std::string Deployment::inject(Fault fault) {
  take_counts(); // a killed proxy loses its statistics
  const int index = random_.below(static_cast<int>(proxies_.size()));
  Pgweir& proxy = *proxies_[static_cast<std::size_t>(index)];
  const int standby = any_standby();
  switch (fault) {
  case Fault::KillChild:
    kill_one(proxy, "child");
    return fmt::format("killed a child of proxy {}", index);
  case Fault::KillHealthProcess:
    kill_one(proxy, "health");
    return fmt::format("killed the health process of proxy {}", index);
  case Fault::KillProxy:
    kill_tree(proxy);
    proxy.launch();
    EXPECT_TRUE(proxy.wait_ready());
    return fmt::format("killed and restarted proxy {}", index);
  case Fault::KillStandby:
    // It restarts from its last restartpoint, so it can show an older state than before. A long
    // delay, which takes effect at the restart, keeps it there until the next change of the lag.
    if (random_.one_in(2)) sql(standby, "ALTER SYSTEM SET recovery_min_apply_delay = '3s'");
    cluster_.kill_hard(standby);
    cluster_.start(standby);
    return fmt::format("killed and restarted node {}", standby);
  case Fault::KillStandbyBackend:
    sql(standby, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                 "WHERE usename IN ('app', 'weir_check') AND random() < 0.5");
    return fmt::format("terminated backends of node {}", standby);
  case Fault::Upgrade: {
    // A transaction that waits for a lagging standby postpones it.
    const Output done = upgrade(proxy);
    EXPECT_TRUE(done.code == 0 || done.out.contains("nothing is changed")) << done.out;
    return fmt::format("upgrade of proxy {}: {}", index, done.out.substr(0, done.out.find('\n')));
  }
  case Fault::CrashPrimary:
  case Fault::Switchover: return replace_primary(fault);
  }
  return "";
}

std::string Deployment::replace_primary(Fault fault) {
  // A paused standby can neither finish a switchover nor follow a new primary.
  const int old = state_.primary;
  for (const int step : {1, 2}) sql((old + step) % kNodes, "SELECT pg_wal_replay_resume()");
  await_health();
  const Pgweir& proxy = *random_.pick(proxies_);
  const int target = any_standby();
  ++state_.epoch;
  if (fault == Fault::CrashPrimary) {
    cluster_.kill_hard(old);
  } else {
    const std::lock_guard no_session_locks(state_.session_locks);
    switch_over(proxy, target);
  }
  int promoted = -1;
  const auto is_promoted = [&] { return (promoted = primary_of(proxy)) >= 0 && promoted != old; };
  if (::testing::Test::HasFailure() || !await("a new primary", is_promoted)) {
    cluster_.start(old);
    return fmt::format("failed to replace node {}", old);
  }
  state_.primary = promoted;
  await("the other standby follows", [&] {
    return sql(promoted, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") ==
           "1";
  });
  cluster_.rebuild(old, promoted);
  label(old);
  ++state_.epoch;
  await_health();
  return fmt::format("{} node {}; node {} is the primary",
                     fault == Fault::CrashPrimary ? "crashed" : "switched over from", old,
                     promoted);
}

void Deployment::kill_proxies() {
  for (const auto& proxy : proxies_) kill_tree(*proxy);
}

std::vector<int> Deployment::values_in(const std::string& table) const {
  const Answer answer = Connection(cluster_.conninfo(state_.primary)).exec("TABLE " + table);
  EXPECT_TRUE(answer.ok()) << answer.text();
  std::vector<int> values;
  values.reserve(answer.rows.size());
  for (const Row& row : answer.rows) values.push_back(std::stoi(row.at(0).value_or("0")));
  return values;
}

} // namespace weir::test::history
