// Logins need no connection of a pool that is full, blocked or busy: what one child knows of a
// (database, user) all know. And who has only logged in holds none.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <memory>
#include <string>
#include <vector>

#include "test/support/pgweir.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

using std::chrono::milliseconds;
using Moment = std::chrono::steady_clock;
using Clients = std::vector<std::unique_ptr<Connection>>;

class LoginPoolTest : public testing::Test {
protected:
  static Settings with(const std::string& mode, const Settings& more = {}) {
    Settings settings{{"pool_mode", "'" + mode + "'"},
                      {"num_init_children", "8"},
                      {"load_balance_mode", "off"},
                      {"default_pool_size", "2"},
                      {"query_wait_timeout", "2"}};
    for (const auto& [name, value] : more) settings[name] = value;
    return settings;
  }
  // Of COUNT logins those that failed, as text.
  static std::string failures(const std::string& conninfo, int count, Clients* kept = nullptr) {
    std::string all;
    for (int i = 0; i < count; ++i) {
      auto client = std::make_unique<Connection>(conninfo);
      if (!client->ok()) all += client->error();
      if (kept != nullptr) kept->push_back(std::move(client));
    }
    return all;
  }
  static Clients holders(const Pgweir& weir, const std::string& begin) {
    Clients two;
    for (int i = 0; i < 2; ++i) {
      two.push_back(std::make_unique<Connection>(weir.conninfo()));
      two.back()->must(begin);
      two.back()->must("SELECT pg_backend_pid()");
    }
    return two;
  }
  static long column(const Answer& answer, const Row& row, const std::string& name) {
    const auto at = std::find(answer.columns.begin(), answer.columns.end(), name);
    return at == answer.columns.end()
               ? -1
               : std::stol(
                     row[static_cast<std::size_t>(at - answer.columns.begin())].value_or("-1"));
  }
  // The children that serve none of CLIENTS.
  static std::vector<pid_t> others(const Pgweir& weir, const Clients& clients) {
    std::vector<pid_t> serving;
    // by slot, which a cancel key tells, too
    const Answer processes = clients[0]->exec("SHOW POOL_PROCESSES");
    for (const auto& client : clients) {
      const Row& row =
          processes.rows.at(static_cast<std::size_t>(PQbackendPID(client->raw()) - 4194305) % 16);
      serving.push_back(static_cast<pid_t>(column(processes, row, "pool_pid")));
    }
    std::vector<pid_t> rest;
    for (const pid_t pid : weir.processes_named("child"))
      if (std::find(serving.begin(), serving.end(), pid) == serving.end()) rest.push_back(pid);
    EXPECT_GE(rest.size(), 6U);
    return rest;
  }
  // Kills all children but those that serve CLIENTS, and waits for their successors.
  static void renew_others(const Pgweir& weir, const Clients& clients) {
    const std::vector<pid_t> killed = others(weir, clients);
    for (const pid_t pid : killed) ::kill(pid, SIGKILL);
    EXPECT_TRUE(expect_soon("successors", [&] {
      const auto now = weir.processes_named("child");
      const bool old = std::any_of(now.begin(), now.end(), [&](pid_t pid) {
        return std::find(killed.begin(), killed.end(), pid) != killed.end();
      });
      return !old && now.size() == 8;
    }));
  }

  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(LoginPoolTest, a_full_pool_of_sessions) {
  Pgweir weir(cluster_, with("session"));
  const Clients two = holders(weir, "SELECT 1");
  EXPECT_EQ(failures(weir.conninfo(), 10), "");
}

TEST_F(LoginPoolTest, open_transactions) {
  Pgweir weir(cluster_, with("transaction"));
  const Clients two = holders(weir, "BEGIN");
  EXPECT_EQ(failures(weir.conninfo(), 10), "");
}

TEST_F(LoginPoolTest, successors_of_children_that_were_killed) {
  for (const std::string mode : {"session", "transaction"}) {
    Pgweir weir(cluster_, with(mode));
    const Clients two = holders(weir, "BEGIN");
    ASSERT_EQ(failures(weir.conninfo(), 10), "");
    renew_others(weir, two);
    EXPECT_EQ(failures(weir.conninfo(), 20), "") << mode;
    for (const auto& client : two) EXPECT_TRUE(client->exec("SELECT 1").ok());
  }
}

TEST_F(LoginPoolTest, a_pool_that_the_console_has_blocked) {
  Pgweir weir(cluster_, with("transaction", {{"admin_users", "'postgres'"}}));
  Connection(weir.conninfo()).must("SELECT 1");
  Connection console(weir.conninfo("postgres", "pgweir"));
  console.must("SET POOL app.app = 'pool_size=0'");
  EXPECT_EQ(failures(weir.conninfo(), 10), "");
}

// What a client sets at its login the server is asked for once, and not once a child.
TEST_F(LoginPoolTest, startup_parameters) {
  Pgweir weir(cluster_, with("transaction"));
  const std::string sets = weir.conninfo() + " options='-c DateStyle=German -c work_mem=5MB'";
  Connection(sets).must("SELECT 1");
  const Clients two = holders(weir, "BEGIN");
  Clients more;
  EXPECT_EQ(failures(sets, 10, &more), "");
  for (const auto& client : more) EXPECT_EQ(client->parameter("DateStyle"), "German, DMY");
  for (const auto& client : two) client->must("COMMIT");
  for (const auto& client : more) {
    EXPECT_EQ(client->value("SHOW work_mem"), "5MB");
    EXPECT_EQ(client->value("SELECT '31.12.2025'::date"), "31.12.2025");
  }
}

// A new default reaches every login, whoever had the server asked.
TEST_F(LoginPoolTest, new_defaults) {
  Cluster cluster;
  Pgweir weir(cluster, with("transaction"));
  const Clients two = holders(weir, "SELECT 1");
  ASSERT_EQ(failures(weir.conninfo(), 10), "");
  two[0]->must("ALTER ROLE app SET DateStyle = 'German'");
  EXPECT_EQ(Connection(weir.conninfo()).parameter("DateStyle"), "German, DMY"); // the one that asks
  for (const auto& client : two) client->must("BEGIN; SELECT pg_backend_pid()");
  Clients more;
  EXPECT_EQ(failures(weir.conninfo(), 10, &more), "");
  for (const auto& client : more) EXPECT_EQ(client->parameter("DateStyle"), "German, DMY");
  for (const auto& client : two) client->must("COMMIT");
  for (const auto& client : more) EXPECT_EQ(client->value("SHOW DateStyle"), "German, DMY");
}

// A login that was already waiting for a connection goes on when another child has found out.
TEST_F(LoginPoolTest, one_that_waits_for_a_connection_hears_of_it) {
  Pgweir weir(cluster_,
              with("session", {{"default_pool_size", "1"}, {"query_wait_timeout", "20"}}));
  // All at once, and nobody knows anything yet.
  std::vector<PGconn*> logins;
  for (int i = 0; i < 20; ++i) logins.push_back(PQconnectStart(weir.conninfo().c_str()));
  const auto start = Moment::now();
  const auto all_in = [&] {
    return std::all_of(logins.begin(), logins.end(), [](PGconn* login) {
      const auto state = PQconnectPoll(login);
      return state == PGRES_POLLING_OK || PQstatus(login) == CONNECTION_OK;
    });
  };
  EXPECT_TRUE(expect_soon("all are in", all_in));
  EXPECT_LT(Moment::now() - start, milliseconds(5000));
  for (PGconn* login : logins) PQfinish(login);
}

TEST_F(LoginPoolTest, who_has_only_logged_in_holds_nothing) {
  for (const std::string children : {"1", "8"}) {
    Pgweir weir(cluster_, with("session", {{"num_init_children", children}}));
    Connection one(weir.conninfo());
    Connection two(weir.conninfo() + " options='-c work_mem=5MB'");
    Connection three(weir.conninfo());
    Connection four(weir.conninfo());
    EXPECT_EQ(three.value("SHOW work_mem"), "4MB");
    EXPECT_EQ(four.value("SHOW work_mem"), "4MB");
    EXPECT_EQ(two.exec("SELECT pg_backend_pid()").sqlstate, "53300");
  }
}

// A sibling that is stopped is waited for only if nobody else knows, and then for a moment.
TEST_F(LoginPoolTest, siblings_that_do_not_answer) {
  Pgweir weir(cluster_, with("transaction"));
  const Clients two = holders(weir, "BEGIN");
  const std::vector<pid_t> rest = others(weir, two);
  for (std::size_t i = 0; i < 3; ++i) ::kill(rest.at(i), SIGSTOP);
  EXPECT_EQ(failures(weir.conninfo(), 10), "");
  const auto start = Moment::now();
  EXPECT_EQ(failures(weir.conninfo("weir_trust"), 10), ""); // nobody has asked for that one yet
  EXPECT_LT(Moment::now() - start, milliseconds(1500));
  for (std::size_t i = 0; i < 3; ++i) ::kill(rest.at(i), SIGCONT);
}

// A client gets the settings of its own login, also where the connection that tells of them was
// another client's before.
TEST_F(LoginPoolTest, a_used_connection_tells_of_startup_parameters) {
  Pgweir weir(cluster_,
              with("transaction", {{"num_init_children", "1"}, {"default_pool_size", "1"}}));
  Connection before(weir.conninfo());
  before.must("SET work_mem = '3MB'");
  before.must("SET DateStyle = 'German'");
  before.must("SELECT 1");
  Connection german(weir.conninfo() + " options='-c DateStyle=German'");
  EXPECT_EQ(german.parameter("DateStyle"), "German, DMY");
  EXPECT_EQ(german.value("SHOW work_mem"), "4MB");
  EXPECT_EQ(german.value("SHOW DateStyle"), "German, DMY");
  before.must("SELECT 1");
  Connection other(weir.conninfo() + " options='-c IntervalStyle=iso_8601'");
  EXPECT_EQ(other.parameter("DateStyle"), "ISO, MDY");
  EXPECT_EQ(other.value("SHOW work_mem"), "4MB");
  EXPECT_EQ(before.value("SHOW work_mem"), "3MB");
}

// What only a login can set makes a connection of its own, which tells what others have not yet.
TEST_F(LoginPoolTest, the_very_first_login_may_set_a_role) {
  for (const char* mode : {"session", "transaction"}) {
    const Pgweir weir(Cluster::shared(), with(mode));
    Connection first(weir.conninfo("postgres") + " options='-c role=app'");
    ASSERT_TRUE(first.ok()) << first.error();
    EXPECT_EQ(first.value("SELECT current_user"), "app");
    EXPECT_STREQ(PQparameterStatus(first.raw(), "client_encoding"), "UTF8");
  }
}

} // namespace
} // namespace weir::test
