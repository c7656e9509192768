// The process ID from the login: pg_cancel_backend(), pg_terminate_backend() and NOTIFY.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

Settings pooled(Settings more = {}) {
  more.insert({{"pool_mode", "'transaction'"}, {"num_init_children", "2"}});
  return more;
}

RawClient connect_as(const Pgweir& weir, const std::string& user = "app") {
  RawClient client(weir.port());
  client.login(user);
  return client;
}

std::string id_of(const RawClient& client) {
  return std::to_string(client.backend_pid);
}

// The notices, errors and first values of a reply, then the transaction status.
std::string result_of(const std::vector<Message>& reply) {
  std::string text;
  for (const Message& message : reply) {
    if (message.tag == 'E' || message.tag == 'N') text += message.field('C') + " ";
    if (message.tag == 'D') text += message.values().at(0).value_or("NULL") + " ";
    if (message.tag == 'Z') text += message.body;
  }
  return text;
}

void start_sleep(RawClient& client, int node = 0) {
  static int count = 0;
  const std::string sql = "/*pgweir: node=" + std::to_string(node) + "*/ SELECT pg_sleep(20), " +
                          std::to_string(++count) + "." + id_of(client);
  client.send(query(sql));
  Connection server(Cluster::shared().conninfo(node, "postgres"));
  ASSERT_TRUE(wait_until([&] {
    return server.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' "
                        "AND query = '" +
                        sql + "'") == "1";
  }));
}

TEST(LoginIdTest, is_no_process_id_and_is_not_reused) {
  for (const char* peer_id : {"0", "1"}) {
    Pgweir weir(Cluster::shared(), pooled({{"peer_id", peer_id}}));
    std::set<std::uint32_t> seen;
    for (int i = 0; i < 20; ++i) seen.insert(connect_as(weir).backend_pid);
    EXPECT_EQ(seen.size(), 20U);
    EXPECT_GT(*seen.begin(), 4194304U);
    EXPECT_LE(*seen.rbegin(), 2147483647U);
  }
}

TEST(LoginIdTest, cancel_takes_the_forms_that_drivers_send) {
  for (const Settings& settings :
       {pooled(), pooled({{"peer_id", "7"}, {"pool_mode", "session"}})}) {
    Pgweir weir(Cluster::shared(), settings);
    RawClient target = connect_as(weir);
    RawClient caller = connect_as(weir);
    const std::string id = id_of(target);
    const auto cancels = [&](const std::string& messages, const std::string& expected = "t I") {
      start_sleep(target);
      EXPECT_EQ(result_of(caller.ask(messages)), expected) << messages;
      ASSERT_EQ(result_of(target.read_to_ready()), "57014 I") << messages;
    };
    const std::string run = execute("") + sync();
    const std::string bound = parse("", "SELECT pg_cancel_backend($1);") + bind("", "", {id});
    cancels(query("SELECT pg_cancel_backend(" + id + ")"));
    cancels(query("select PG_CATALOG.pg_cancel_backend(('" + id + "'::int4)) AS done"));
    cancels(bound + describe('P', "").append(run));
    caller.ask(parse("named", "SELECT pg_cancel_backend($1::int) ok", {20}) + sync());
    const std::string binary =
        tagged('B', cstring("") + cstring("named") + int16(1) + int16(1) + int16(1) + int32(8) +
                        int32(0) + int32(target.backend_pid) + int16(1) + int16(1));
    cancels(binary + run, "\1 I");
    cancels(binary + run, "\1 I");
    caller.send(parse("", "SELECT pg_cancel_backend($1)") + describe('S', "") + flush());
    caller.read_to('T');
    cancels(bind("", "", {id}) + run);
    cancels(parse("", "BEGIN") + bind("", "") + execute("") + (bound + run), "t T");
    cancels(bound + run, "t T");
    caller.ask(query("COMMIT"));
    caller.ask(query("BEGIN"));
    cancels(bound + run, "t T");
    caller.ask(query("COMMIT"));
    start_sleep(target, 1);
    EXPECT_EQ(result_of(caller.ask(bound + run)), "t I");
    EXPECT_EQ(result_of(target.read_to_ready()), "57014 I");
  }
}

TEST(LoginIdTest, cancel_works_with_a_full_pool_and_hits_only_its_target) {
  Pgweir weir(Cluster::shared(), pooled({{"default_pool_size", "1"}, {"num_init_children", "1"}}));
  RawClient running = connect_as(weir);
  RawClient queued = connect_as(weir);
  RawClient first = connect_as(weir);
  RawClient second = connect_as(weir);
  start_sleep(running);
  queued.send(query("SELECT pg_backend_pid()"));
  first.send(query("SELECT pg_cancel_backend(" + id_of(queued) + ")"));
  EXPECT_EQ(result_of(queued.read_to_ready()), "57014 I");
  EXPECT_TRUE(running.silent(std::chrono::milliseconds(50)));
  second.send(query("SELECT pg_cancel_backend(" + id_of(running) + ")"));
  EXPECT_EQ(result_of(running.read_to_ready()), "57014 I");
  EXPECT_EQ(result_of(first.read_to_ready()), "t I");
  EXPECT_EQ(result_of(second.read_to_ready()), "t I");
}

TEST(LoginIdTest, terminate_disconnects_the_client) {
  Pgweir weir(Cluster::shared(), pooled());
  RawClient caller = connect_as(weir);
  const auto expect_end = [](RawClient& client) {
    EXPECT_EQ(result_of(client.read_to_ready()), "57P01 ");
    EXPECT_TRUE(client.closed());
  };
  RawClient suspended = connect_as(weir);
  RawClient busy = connect_as(weir);
  start_sleep(busy);
  Connection observer(weir.conninfo());
  ASSERT_TRUE(wait_until([&] {
    const Answer children = observer.exec("SHOW POOL_PROCESSES");
    const auto column = std::ranges::find(children.columns, "asleep") - children.columns.begin();
    int asleep = 0;
    for (const Row& row : children.rows) asleep += std::stoi(*row.at(std::size_t(column)));
    return asleep >= 2;
  }));
  for (RawClient* target : {&suspended, &busy}) {
    const std::string call = query("SELECT pg_terminate_backend(" + id_of(*target) + ", 100)");
    ASSERT_EQ(result_of(caller.ask(call)), "t I");
    expect_end(*target);
    EXPECT_EQ(result_of(caller.ask(call)), "01000 f I");
  }
  EXPECT_EQ(result_of(caller.ask(query("SELECT pg_cancel_backend(" + id_of(caller) + ")"))),
            "57014 I");
  caller.send(query("SELECT pg_terminate_backend(" + id_of(caller) + ")"));
  expect_end(caller);
  RawClient by_pid = connect_as(weir);
  const auto reply = by_pid.ask(query("SELECT pg_terminate_backend(pg_backend_pid())"));
  EXPECT_TRUE(result_of(reply).ends_with("57P01 ")) << outline(reply);
  EXPECT_TRUE(by_pid.closed());
}

TEST(LoginIdTest, permissions_are_those_of_the_server) {
  Connection server(Cluster::shared().conninfo(0, "postgres"));
  server.must("DROP ROLE IF EXISTS id_other, id_member, id_signal; CREATE ROLE id_other;"
              "CREATE ROLE id_member IN ROLE app; CREATE ROLE id_signal IN ROLE pg_signal_backend");
  {
    Pgweir weir(Cluster::shared(), pooled());
    const RawClient app = connect_as(weir);
    const RawClient superuser = connect_as(weir, "postgres");
    RawClient caller = connect_as(weir, "postgres");
    const auto as = [&](const std::string& role, const RawClient& target) {
      caller.ask(query("SET ROLE " + role));
      return result_of(caller.ask(query("SELECT pg_cancel_backend(" + id_of(target) + ")")));
    };
    EXPECT_EQ(as("id_other", app), "42501 I");
    EXPECT_EQ(as("id_member", app), "t I");
    EXPECT_EQ(as("id_signal", app), "t I");
    EXPECT_EQ(as("id_signal", superuser), "42501 I");
    EXPECT_EQ(as("postgres", superuser), "t I");

    RawClient spared = connect_as(weir);
    const std::string call = query("SELECT pg_terminate_backend(" + id_of(spared) + ")");
    caller.ask(query("BEGIN"));
    caller.ask(query("SET LOCAL ROLE id_other"));
    EXPECT_EQ(result_of(caller.ask(call)), "42501 E");
    caller.ask(query("ROLLBACK"));
    caller.ask(query("BEGIN; REVOKE EXECUTE ON FUNCTION pg_terminate_backend FROM PUBLIC;"
                     "SET LOCAL ROLE id_member"));
    EXPECT_EQ(result_of(caller.ask(call)), "42501 E");
    caller.ask(query("ROLLBACK"));
    EXPECT_EQ(result_of(spared.ask(query("SELECT 1"))), "1 I");
  }
  server.must("DROP ROLE id_other, id_member, id_signal");
}

TEST(LoginIdTest, a_client_recognizes_its_own_notifications) {
  for (const char* shared : {"off", "on"}) {
    Pgweir weir(Cluster::shared(), pooled({{"shared_listen", shared}}));
    RawClient client = connect_as(weir);
    RawClient other = connect_as(weir);
    client.ask(query("LISTEN login_id"));
    const auto is_own = [&](const std::vector<Message>& reply) {
      const auto notification = std::ranges::find(reply, 'A', &Message::tag);
      EXPECT_NE(notification, reply.end());
      return notification != reply.end() &&
             notification->body.starts_with(int32(client.backend_pid));
    };
    for (int round = 0; round < 3; ++round) {
      EXPECT_TRUE(is_own(client.ask(query("NOTIFY login_id")))) << shared;
      other.ask(query("NOTIFY login_id"));
      EXPECT_FALSE(is_own(client.read_to('A'))) << shared;
    }
  }
}

} // namespace
} // namespace weir::test
