// What PHP sends in each request: SET, DEALLOCATE, and lastval() after an INSERT in a new session.
#include <gtest/gtest.h>

#include <thread>

#include "test/support/held_for.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

const std::string kRead = "SELECT v FROM plain WHERE id = 1";

// As PDO runs a statement. Returns the outline of the replies.
std::string run_as_pdo(RawClient& client, const std::string& sql) {
  std::string replies = outline(client.ask(msg::parse("pdo_1", sql) + msg::sync()));
  replies += outline(client.ask(msg::bind("", "pdo_1") + msg::execute("") + msg::sync()));
  return replies + outline(client.ask(msg::query("DEALLOCATE pdo_1")));
}

std::string request(int port) {
  RawClient client(port);
  client.login();
  std::string replies;
  for (const std::string& sql :
       std::vector<std::string>{"set names 'utf8'", "set time zone 'Asia/Tokyo'",
                                "set search_path to \"public\"", kRead})
    replies += run_as_pdo(client, sql);
  replies += outline(client.ask(msg::query("BEGIN READ ONLY")));
  for (int i = 0; i < 3; ++i) replies += run_as_pdo(client, kRead);
  return replies + outline(client.ask(msg::query("COMMIT")));
}

class ShortRequestsTest : public testing::Test {
protected:
  static Settings pooled(Settings changes = {}) {
    changes.insert({{"pool_mode", "transaction"},
                    {"num_init_children", "1"},
                    {"default_pool_size", "1"},
                    {"query_wait_timeout", "20"},
                    {"admin_users", "'postgres'"}});
    return changes;
  }

  const Cluster& cluster_ = Cluster::shared();
};

TEST_F(ShortRequestsTest, a_request_that_only_reads_needs_no_primary_connection) {
  Pgweir weir(cluster_, pooled());
  Connection holder(weir.conninfo());
  ASSERT_TRUE(weir.reaches_standby(holder, kRead));
  const std::string direct = request(cluster_.port(0));
  EXPECT_EQ(request(weir.port()), direct);
  holder.must("BEGIN; DELETE FROM written WHERE false"); // it has the only one
  EXPECT_EQ(request(weir.port()), direct);
}

TEST_F(ShortRequestsTest, a_known_set_takes_effect_and_an_invalid_one_still_fails) {
  const Pgweir weir(cluster_, pooled());
  for (int i = 0; i < 2; ++i) {
    Connection client(weir.conninfo());
    if (i == 1) client.must("SET datestyle = 'SQL'");
    client.must("SET datestyle = 'DMY'");
    client.must("SET timezone = 'asia/tokyo'");
    EXPECT_STREQ(PQparameterStatus(client.raw(), "DateStyle"), i == 0 ? "ISO, DMY" : "SQL, DMY");
    EXPECT_STREQ(PQparameterStatus(client.raw(), "TimeZone"), "Asia/Tokyo");
    EXPECT_EQ(client.value("SHOW timezone"), "Asia/Tokyo");
    EXPECT_EQ(client.exec("SET work_mem = 'much'").sqlstate, "22023");
    Connection(weir.conninfo("postgres")).must("SET log_statement = 'none'");
    EXPECT_EQ(client.exec("SET log_statement = 'none'").sqlstate, "42501");
  }
}

TEST_F(ShortRequestsTest, deallocate_gives_the_replies_of_a_server) {
  const auto replies = [](int port) {
    RawClient client(port);
    client.login();
    std::string all = run_as_pdo(client, kRead) + run_as_pdo(client, "SHOW port");
    all += outline(client.ask(msg::query("DEALLOCATE pdo_1")));
    all += outline(client.ask(msg::bind("", "pdo_1") + msg::execute("") + msg::sync()));
    all += outline(client.ask(msg::query("SELECT FROM pg_prepared_statements")));
    all += outline(client.ask(msg::query("BEGIN")));
    return all + run_as_pdo(client, "SELECT 1 / (count(*) - 1) FROM plain WHERE id = 1");
  };
  for (const char* mode : {"transaction", "session"}) {
    const Pgweir weir(cluster_, pooled({{"pool_mode", mode}}));
    EXPECT_EQ(replies(weir.port()), replies(cluster_.port(0))) << mode;
  }
}

TEST_F(ShortRequestsTest, lastval_in_a_new_session_is_its_own_while_others_insert) {
  Connection direct(cluster_.conninfo(0));
  direct.must("CREATE TABLE last_ids (id serial, tag int)");
  const Pgweir weir(cluster_, pooled({{"default_pool_size", "2"}}));
  {
    std::vector<std::jthread> clients;
    for (int first = 0; first < 400; first += 100) {
      clients.emplace_back([&weir, first] {
        for (int tag = first; tag < first + 10; ++tag) {
          Connection client(weir.conninfo());
          client.must("INSERT INTO last_ids (tag) VALUES (" + std::to_string(tag) + ")");
          const std::string id = client.value("SELECT lastval()");
          EXPECT_EQ(client.value("SELECT tag FROM last_ids WHERE id = " + id), std::to_string(tag));
        }
      });
    }
  }
  Connection idle(weir.conninfo());
  idle.must("INSERT INTO last_ids (tag) VALUES (0)");
  EXPECT_TRUE(wait_until([&] { return held_for(weir) == "nothing"; })) << held_for(weir);
  direct.must("DROP TABLE last_ids");
}

TEST_F(ShortRequestsTest, other_writers_of_the_table_do_not_keep_their_connections) {
  Connection direct(cluster_.conninfo(0));
  direct.must("CREATE TABLE shared_ids (id serial)");
  const Pgweir weir(cluster_, pooled());
  const std::string insert = "INSERT INTO shared_ids DEFAULT VALUES";
  Connection(weir.conninfo()).must(insert + " RETURNING id");
  {
    Connection request(weir.conninfo());
    request.must(insert);
    EXPECT_EQ(request.value("SELECT lastval()"), "2");
  }
  Connection worker(weir.conninfo());
  worker.must(insert + " RETURNING id");
  ASSERT_TRUE(wait_until([&] { return held_for(weir).find("looked up") == std::string::npos; }));
  EXPECT_EQ(held_for(weir), "nothing");
  worker.must(insert);
  Connection(weir.conninfo()).must("/*NO LOAD BALANCE*/ SELECT 1"); // it ends the hold
  worker.must(insert);
  EXPECT_EQ(held_for(weir), "nothing");
  direct.must("DROP TABLE shared_ids");
}

TEST_F(ShortRequestsTest, a_session_that_has_read_lastval_gives_way) {
  Connection direct(cluster_.conninfo(0));
  direct.must("CREATE SEQUENCE last_numbers");
  const Pgweir weir(cluster_, pooled({{"uncertain_pin_timeout", "20"}}));
  Connection reader(weir.conninfo());
  Connection other(weir.conninfo());
  reader.must("SELECT nextval('last_numbers')");
  EXPECT_EQ(reader.value("SELECT lastval()"), "1");
  EXPECT_EQ(other.value("SELECT nextval('last_numbers')"), "2");
  EXPECT_EQ(reader.exec("SELECT lastval()").sqlstate, "55000");
  direct.must("DROP SEQUENCE last_numbers");
}

} // namespace
} // namespace weir::test
