// shared_listen: clients in LISTEN hold no connection of the pool, and hear what they would hear on
// one of their own.
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <random>

#include "test/support/pgweir.h"
#include "test/support/raw_client.h"

namespace weir::test {
namespace {

using namespace msg;

const std::string kPid = "SELECT pg_backend_pid()";
const Settings kSettings{
    {"pool_mode", "'transaction'"}, {"num_init_children", "1"}, {"max_pool", "1"},
    {"query_wait_timeout", "10"},   {"shared_listen", "on"},    {"log_per_node_statement", "off"}};

Settings with(const Settings& more) {
  Settings all = more;
  all.insert(kSettings.begin(), kSettings.end());
  return all;
}

// "channel=payload" of those that have arrived, with what was on its way.
std::string arrived(Connection& client) {
  std::string all;
  PQconsumeInput(client.raw());
  while (PGnotify* one = PQnotifies(client.raw())) {
    all += (all.empty() ? "" : " ") + std::string(one->relname) + "=" + one->extra;
    PQfreemem(one);
  }
  return all;
}

// All that comes until one ends with LAST.
std::string heard_until(Connection& client, const std::string& last) {
  std::string all;
  expect_soon("a notification " + last, [&] {
    if (const std::string more = arrived(client); !more.empty())
      all += (all.empty() ? "" : " ") + more;
    return all.ends_with(last);
  });
  return all;
}

// The first notice with severity WARNING.
std::string warning(RawClient& client) {
  while (const auto message = client.read()) {
    if (message->tag == 'N' && message->field('S') == "WARNING") return message->field('M');
  }
  return "none";
}

// The messages up to the end of the connection.
std::string last_words(RawClient& client) {
  std::vector<Message> messages;
  while (auto message = client.read()) messages.push_back(std::move(*message));
  return outline(messages);
}

// Ends the connections that listen for clients of pgweir.
const std::string kEndListeners =
    "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'pgweir service' AND (query LIKE '%LISTEN%' OR query = '')";

class ListeningTest : public testing::Test {
protected:
  const Cluster& cluster_ = Cluster::shared();
  Pgweir weir_{cluster_, kSettings};
  Connection one_{weir_.conninfo()};
  Connection two_{weir_.conninfo()};
  Connection direct_{cluster_.conninfo(0, "postgres")};
};

TEST_F(ListeningTest, a_listener_holds_no_connection) {
  one_.must("LISTEN news");
  const std::string pid = two_.value(kPid); // there is one connection only
  two_.must("NOTIFY news, 'hello'");
  PGnotify* heard = nullptr;
  ASSERT_TRUE(expect_soon("the notification", [&] {
    PQconsumeInput(one_.raw());
    heard = PQnotifies(one_.raw());
    return heard != nullptr;
  }));
  EXPECT_STREQ(heard->relname, "news");
  EXPECT_STREQ(heard->extra, "hello");
  EXPECT_EQ(std::to_string(heard->be_pid), pid);
  PQfreemem(heard);
  EXPECT_EQ(one_.value(kPid), pid);
  two_.must("NOTIFY news, 'again'");
  EXPECT_EQ(heard_until(one_, "=again"), "news=again") << "each once";
}

// Nobody else hears of it, and the connection that ran it has forgotten it.
TEST_F(ListeningTest, nothing_is_left_on_the_connection) {
  const std::string channels =
      "SELECT coalesce(string_agg(c, ',' ORDER BY c), 'none') FROM pg_listening_channels() c";
  one_.must("LISTEN news");
  one_.must("LISTEN more");
  EXPECT_EQ(two_.value(channels), "none");
  EXPECT_EQ(one_.value(channels), "more,news");
  EXPECT_EQ(two_.value(channels), "none");
  EXPECT_EQ(one_.exec_params(channels, {}).value(), "more,news");
  RawClient ahead(weir_.port());
  ahead.login();
  ahead.ask(query("LISTEN news"));
  ahead.send(query("SELECT 1") + query(channels));
  EXPECT_EQ(outline(ahead.read_to_ready()), "T D:1 C:SELECT 1 Z:I");
  EXPECT_EQ(outline(ahead.read_to_ready()), "T D:news C:SELECT 1 Z:I")
      << "behind another query in one write";
  direct_.must("NOTIFY news, 'end'");
  EXPECT_EQ(heard_until(one_, "=end"), "news=end");
  EXPECT_EQ(arrived(two_), "");
}

TEST_F(ListeningTest, in_every_form) {
  const std::vector<std::string> texts = {"LISTEN a",
                                          "SELECT 1; LISTEN a",
                                          "LISTEN a; SELECT 1",
                                          "BEGIN; LISTEN a; COMMIT",
                                          "LISTEN b; COMMIT; LISTEN a; SELECT 1",
                                          "/* why not */ listen A;",
                                          "LISTEN \"a\""};
  for (const std::string& text : texts) {
    SCOPED_TRACE(text);
    Connection client(weir_.conninfo());
    client.must(text);
    two_.must("NOTIFY a, 'text'");
    EXPECT_EQ(heard_until(client, "=text"), "a=text");
  }
  EXPECT_TRUE(one_.exec_params("LISTEN a", {}).ok());
  EXPECT_TRUE(one_.prepare("listen", "LISTEN b").ok());
  EXPECT_EQ(two_.value("SELECT 1"), "1") << "what is only prepared keeps nothing";
  two_.must("NOTIFY b, 'not yet'");
  two_.must("NOTIFY a, 'first'");
  EXPECT_EQ(heard_until(one_, "=first"), "a=first");
  EXPECT_TRUE(one_.exec_prepared("listen", {}).ok());
  two_.must("NOTIFY b, 'now'");
  EXPECT_EQ(heard_until(one_, "=now"), "b=now");
}

TEST_F(ListeningTest, the_messages_are_a_servers) {
  RawClient client(weir_.port());
  client.login();
  EXPECT_EQ(outline(client.ask(query("LISTEN a"))), "C:LISTEN Z:I");
  EXPECT_EQ(outline(client.ask(query("LISTEN a; LISTEN b"))), "C:LISTEN C:LISTEN Z:I");
  EXPECT_EQ(outline(client.ask(parse("", "LISTEN c") + msg::bind("", "") + describe('P', "") +
                               execute("") + sync())),
            "1 2 n C:LISTEN Z:I");
  EXPECT_EQ(outline(client.ask(query("LISTEN"))), "E:42601 Z:I");
  EXPECT_EQ(outline(client.ask(query("UNLISTEN a"))), "C:UNLISTEN Z:I");
  // One's own come before the end of the exchange.
  EXPECT_EQ(outline(client.ask(query("NOTIFY b, 'own'"))), "C:NOTIFY A Z:I");
  EXPECT_EQ(outline(client.ask(query("SELECT pg_notify('c', 'own')"))), "T D: C:SELECT 1 A Z:I");
  EXPECT_EQ(outline(client.ask(query("BEGIN"))), "C:BEGIN Z:T");
  EXPECT_EQ(outline(client.ask(query("NOTIFY b, 'own'"))), "C:NOTIFY Z:T");
  EXPECT_EQ(outline(client.ask(query("COMMIT"))), "C:COMMIT A Z:I");
  // What is sent ahead keeps its order.
  client.send(query("LISTEN d") + query("NOTIFY d, 'ahead'") + query("SELECT 7"));
  std::string all = outline(client.read_to_ready());
  all += " " + outline(client.read_to_ready());
  all += " " + outline(client.read_to_ready());
  EXPECT_EQ(all, "C:LISTEN Z:I C:NOTIFY A Z:I T D:7 C:SELECT 1 Z:I");
}

// Not in the middle of a transaction, and then at once.
TEST_F(ListeningTest, a_transaction_is_not_disturbed) {
  RawClient client(weir_.port());
  client.login();
  client.ask(query("LISTEN a"));
  EXPECT_EQ(outline(client.ask(query("BEGIN"))), "C:BEGIN Z:T");
  EXPECT_EQ(outline(client.ask(query("SELECT 1"))), "T D:1 C:SELECT 1 Z:T");
  direct_.must("NOTIFY a, 'one'");
  direct_.must("NOTIFY a, 'two'");
  Connection witness(weir_.conninfo());
  EXPECT_TRUE(client.silent(std::chrono::milliseconds(100)));
  EXPECT_EQ(outline(client.ask(query("SELECT 2"))), "T D:2 C:SELECT 1 Z:T");
  EXPECT_EQ(outline(client.ask(query("COMMIT"))), "C:COMMIT A A Z:I");
}

TEST_F(ListeningTest, listen_is_transactional) {
  struct Row {
    std::vector<std::string> run;
    const char* heard;
  };
  const std::vector<Row> rows = {
      {{"BEGIN", "LISTEN a", "COMMIT"}, "a"},
      {{"BEGIN", "LISTEN a", "ROLLBACK"}, ""},
      {{"BEGIN", "LISTEN a", "SELECT 1/0", "COMMIT"}, ""},
      {{"LISTEN a; SELECT 1/0"}, ""},
      {{"BEGIN", "LISTEN a", "SAVEPOINT s", "LISTEN b", "ROLLBACK TO s", "COMMIT"}, "a"},
      {{"BEGIN", "SAVEPOINT s", "LISTEN a", "ROLLBACK TO s", "LISTEN b", "COMMIT"}, "b"},
      {{"BEGIN", "SAVEPOINT s", "LISTEN a", "RELEASE s", "COMMIT"}, "a"},
      {{"LISTEN a", "BEGIN", "UNLISTEN a", "ROLLBACK"}, "a"},
      {{"LISTEN a", "LISTEN b", "UNLISTEN a"}, "b"},
      {{"LISTEN a", "LISTEN b", "UNLISTEN *"}, ""},
      {{"LISTEN a", "LISTEN b", "DISCARD ALL"}, ""},
      {{"LISTEN a", "LISTEN b", "UNLISTEN *; LISTEN b"}, "b"},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.run.back() + " expects " + row.heard);
    Connection client(weir_.conninfo());
    for (const std::string& text : row.run) client.exec(text);
    // In the order in which they are sent: behind the last one nothing can follow.
    client.must("LISTEN last");
    direct_.must("NOTIFY a; NOTIFY b; NOTIFY last, 'end'");
    const std::string first = *row.heard == '\0' ? "" : std::string(row.heard) + "= ";
    EXPECT_EQ(heard_until(client, "last=end"), first + "last=end");
  }
}

// What was committed before the COMMIT of a LISTEN is not for it, though the channel has others who
// listen.
TEST_F(ListeningTest, a_listen_counts_from_its_commit) {
  two_.must("LISTEN a");
  one_.must("BEGIN");
  one_.must("LISTEN a");
  direct_.must("NOTIFY a, 'early'");
  EXPECT_EQ(heard_until(two_, "=early"), "a=early");
  one_.must("COMMIT");
  direct_.must("NOTIFY a, 'late'");
  EXPECT_EQ(heard_until(one_, "=late"), "a=late");
}

// Whatever a client does with its channels, and in whatever transactions, it hears what it hears on
// a connection of its own. The notification may come before the answer to the COMMIT by which the
// client listens.
TEST_F(ListeningTest, a_notify_in_the_transaction_of_its_listen) {
  const std::vector<std::vector<std::string>> ways = {
      {"BEGIN", "LISTEN a", "NOTIFY a, 'own'", "COMMIT"},
      {"BEGIN", "NOTIFY a, 'own'", "LISTEN a", "COMMIT"},
      {"BEGIN; LISTEN a; SELECT pg_notify('a', 'own'); COMMIT"},
      {"LISTEN a; NOTIFY a, 'own'"}};
  for (int round = 0; round < 200 && !HasFailure(); ++round) {
    for (const auto& way : ways) {
      SCOPED_TRACE("round " + std::to_string(round) + ", " +
                   way[std::min<std::size_t>(1, way.size() - 1)]);
      for (const std::string& text : way) one_.must(text);
      EXPECT_EQ(arrived(one_), "a=own") << "before the answer, as a server does it";
      one_.must("UNLISTEN a");
    }
  }
  one_.must("BEGIN");
  one_.must("LISTEN a");
  one_.must("NOTIFY a, 'undone'");
  one_.must("ROLLBACK");
  one_.must("LISTEN b; NOTIFY b, 'end'");
  EXPECT_EQ(arrived(one_), "b=end");
}

TEST_F(ListeningTest, at_random_as_on_a_connection_of_ones_own) {
  static const std::vector<std::string> kSteps = {"LISTEN a",
                                                  "LISTEN b",
                                                  "LISTEN c",
                                                  "LISTEN a; LISTEN b",
                                                  "LISTEN c; SELECT 1/0",
                                                  "UNLISTEN a",
                                                  "UNLISTEN b",
                                                  "UNLISTEN *",
                                                  "UNLISTEN *; LISTEN c",
                                                  "DISCARD ALL",
                                                  "BEGIN",
                                                  "BEGIN",
                                                  "COMMIT",
                                                  "COMMIT",
                                                  "ROLLBACK",
                                                  "COMMIT AND CHAIN",
                                                  "SAVEPOINT s",
                                                  "SAVEPOINT t",
                                                  "ROLLBACK TO s",
                                                  "ROLLBACK TO t",
                                                  "RELEASE s",
                                                  "SELECT 1",
                                                  "SELECT 1/0",
                                                  "LISTEN a; COMMIT; LISTEN b",
                                                  "BEGIN; LISTEN a; COMMIT; LISTEN b; SELECT 1/0",
                                                  "SET work_mem = '3MB'",
                                                  "SELECT count(*) FROM written"};
  Pgweir weir(cluster_, with({{"max_pool", "3"}}));
  struct Pair {
    std::unique_ptr<Connection> client;
    std::unique_ptr<Connection> twin;
    std::string done;
  };
  // --gtest_random_seed
  std::mt19937 random(7U + static_cast<unsigned>(testing::UnitTest::GetInstance()->random_seed()));
  // Hears through the same connection, and so last: what was sent before has come when it has heard
  // of it.
  Connection witness(weir.conninfo());
  witness.must("LISTEN witness");
  for (int round = 0; round < 15; ++round) {
    std::array<Pair, 3> pairs;
    for (Pair& pair : pairs)
      pair = {std::make_unique<Connection>(weir.conninfo()),
              std::make_unique<Connection>(cluster_.conninfo(0)),
              {}};
    for (int step = 0; step < 60; ++step) {
      Pair& pair = pairs.at(random() % pairs.size());
      const std::string& sql = kSteps.at(random() % kSteps.size());
      pair.done += sql + " | ";
      const bool extended = random() % 3 == 0 && sql.find(';') == std::string::npos;
      const Answer got = extended ? pair.client->exec_params(sql, {}) : pair.client->exec(sql);
      const Answer expected = extended ? pair.twin->exec_params(sql, {}) : pair.twin->exec(sql);
      ASSERT_EQ(got.text(), expected.text()) << pair.done;
      ASSERT_EQ(pair.client->transaction(), pair.twin->transaction()) << pair.done;
      // What a server makes of channels that change while notifications wait for the end of a
      // transaction is its own affair.
      if (std::any_of(pairs.begin(), pairs.end(),
                      [](const Pair& one) { return one.twin->transaction() != 'I'; }))
        continue;
      for (const char* channel : {"a", "b", "c"})
        direct_.must("NOTIFY " + std::string(channel) + ", '" + std::to_string(step) + "'");
      pair.done += std::to_string(step) + " | ";
      const std::string mark = std::to_string(round) + "." + std::to_string(step);
      direct_.must("NOTIFY witness, '" + mark + "'");
      heard_until(witness, "witness=" + mark);
    }
    for (Pair& pair : pairs) {
      for (Connection* one : {pair.client.get(), pair.twin.get()})
        one->exec("ROLLBACK; LISTEN last");
    }
    direct_.must("NOTIFY last, 'end'");
    for (Pair& pair : pairs)
      ASSERT_EQ(heard_until(*pair.client, "last=end"), heard_until(*pair.twin, "last=end"))
          << pair.done;
  }
}

// What was committed before an UNLISTEN was sent is heard before its answer.
TEST_F(ListeningTest, what_came_before_an_unlisten_is_heard) {
  for (int i = 0; i < 300 && !HasFailure(); ++i) {
    one_.must("LISTEN a");
    Connection& speaker = i % 2 == 0 ? direct_ : two_;
    speaker.must("NOTIFY a, 'x'");
    one_.must(i % 3 == 0 ? "UNLISTEN a" : i % 3 == 1 ? "UNLISTEN *" : "DISCARD ALL");
    EXPECT_EQ(arrived(one_), "a=x") << i;
  }
  RawClient client(weir_.port());
  client.login();
  for (int i = 0; i < 100 && !HasFailure(); ++i) {
    client.ask(query("LISTEN a"));
    client.send(query("SELECT 1") + query("NOTIFY a, 'own'") + query("UNLISTEN a"));
    std::string all;
    for (int k = 0; k < 3; ++k) (all += all.empty() ? "" : " ") += outline(client.read_to_ready());
    const std::size_t heard = all.find(" A ");
    EXPECT_TRUE(heard < all.find("C:UNLISTEN") && all.find(" A ", heard + 1) == std::string::npos)
        << all;
  }
}

// The answer to LISTEN is a promise.
TEST_F(ListeningTest, what_follows_the_answer_is_heard) {
  for (int i = 0; i < 200; ++i) {
    const std::string channel = "c" + std::to_string(i);
    one_.must("LISTEN " + channel);
    direct_.must("NOTIFY " + channel + ", 'x'");
    ASSERT_EQ(heard_until(one_, "=x"), channel + "=x");
    if (i % 3 == 0) one_.must("UNLISTEN *");
  }
}

TEST_F(ListeningTest, ten_thousand_in_order) {
  one_.must("LISTEN numbers");
  two_.must("LISTEN numbers");
  direct_.must(
      "DO $$ BEGIN FOR i IN 1..5000 LOOP PERFORM pg_notify('numbers', i::text); END LOOP; END $$");
  direct_.must(
      "DO $$ BEGIN FOR i IN 5001..10000 LOOP PERFORM pg_notify('numbers', i::text); END LOOP; END $$");
  std::string expected;
  for (int i = 1; i <= 10000; ++i)
    expected += (i > 1 ? " numbers=" : "numbers=") + std::to_string(i);
  EXPECT_TRUE(heard_until(one_, "=10000") == expected);
  EXPECT_TRUE(heard_until(two_, "=10000") == expected);
}

TEST_F(ListeningTest, many_channels_and_clients_that_leave) {
  constexpr int kClients = 50;
  constexpr int kEach = 40;
  std::vector<std::unique_ptr<Connection>> clients;
  for (int i = 0; i < kClients; ++i) {
    clients.push_back(std::make_unique<Connection>(weir_.conninfo()));
    std::string all = "LISTEN all_of_them";
    for (int k = 0; k < kEach; ++k)
      all += "; LISTEN c" + std::to_string(i) + "_" + std::to_string(k);
    clients.back()->must(all);
  }
  for (int i = 0; i < kClients; i += 2) clients[static_cast<std::size_t>(i)].reset();
  for (int i = 0; i < kClients; ++i)
    direct_.must("NOTIFY c" + std::to_string(i) + "_" + std::to_string(i % kEach) + ", 'x'");
  direct_.must("NOTIFY all_of_them, 'end'");
  for (int i = 1; i < kClients; i += 2) {
    EXPECT_EQ(heard_until(*clients[static_cast<std::size_t>(i)], "=end"),
              "c" + std::to_string(i) + "_" + std::to_string(i % kEach) + "=x all_of_them=end");
  }
  clients.clear();
  // The server is told when nobody is left.
  EXPECT_TRUE(expect_soon("UNLISTEN", [&] {
    return direct_.value(
               "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgweir service' AND query LIKE 'UNLISTEN \"all_of_them%'") ==
           "1";
  }));
}

TEST_F(ListeningTest, a_lost_listening_connection_disconnects_its_clients) {
  RawClient listener(weir_.port());
  listener.login();
  listener.ask(query("LISTEN a"));
  RawClient in_block(weir_.port());
  in_block.login();
  in_block.ask(query("LISTEN a"));
  in_block.ask(query("BEGIN") + query("SELECT 1"));
  in_block.read_to_ready();
  EXPECT_NE(direct_.value(kEndListeners), "0");
  EXPECT_EQ(last_words(listener), "E:57P01");
  EXPECT_TRUE(in_block.silent(std::chrono::milliseconds(50)));
  EXPECT_EQ(outline(in_block.ask(query("COMMIT"))), "C:COMMIT Z:I");
  EXPECT_EQ(last_words(in_block), "E:57P01");
  RawClient new_one(weir_.port());
  new_one.login();
  EXPECT_EQ(outline(new_one.ask(query("LISTEN a"))), "C:LISTEN Z:I")
      << "who comes later has lost nothing";
  direct_.must("NOTIFY a, 'x'");
  EXPECT_EQ(new_one.read_to('A').size(), 1U);
}

TEST_F(ListeningTest, a_client_that_does_not_take_them) {
  weir_.set("shared_listen_buffer", "64kB");
  weir_.reload();
  one_.must("LISTEN a");
  RawClient slow(weir_.port());
  slow.login();
  slow.ask(query("LISTEN a"));
  slow.ask(query("BEGIN"));
  direct_.must(
      "DO $$ BEGIN FOR i IN 1..100 LOOP PERFORM pg_notify('a', i || repeat('x', 1000)); END LOOP; END $$; NOTIFY a, 'end'");
  EXPECT_EQ(outline(slow.read_to_ready()), "E:54000");
  EXPECT_TRUE(slow.wait_closed());
  EXPECT_TRUE(heard_until(one_, "=end").starts_with("a=1xxx")) << "others have them all";
}

// What the kernel keeps for it is a few megabytes.
TEST_F(ListeningTest, a_client_that_does_not_read) {
  weir_.set("shared_listen_buffer", "1MB");
  weir_.reload();
  RawClient deaf(weir_.port());
  deaf.login();
  deaf.ask(query("LISTEN a"));
  one_.must("LISTEN a");
  EXPECT_TRUE(expect_soon("the end of the other one", [&] {
    direct_.must(
        "DO $$ BEGIN FOR i IN 1..100 LOOP PERFORM pg_notify('a', i || repeat('x', 7000)); END LOOP; END $$; NOTIFY a, 'end'");
    EXPECT_TRUE(heard_until(one_, "=end").ends_with("x a=end"));
    return weir_.log().find("too many notifications are queued for this client") !=
           std::string::npos;
  }));
}

TEST_F(ListeningTest, in_the_clients_encoding) {
  Connection latin(weir_.conninfo() + " client_encoding=LATIN1");
  latin.must("LISTEN a");
  one_.must("LISTEN a");
  one_.must("LISTEN \"gr\u00fcn\"");
  direct_.must("NOTIFY a, 'gr\u00fcn'");
  EXPECT_EQ(heard_until(one_, "\u00fcn"), "a=gr\u00fcn");
  EXPECT_EQ(heard_until(latin, "\xfcn"), "a=gr\xfcn");
  direct_.must("NOTIFY \"gr\u00fcn\", 'x'");
  EXPECT_EQ(heard_until(one_, "=x"), "gr\u00fcn=x");
  // One that cannot be told any more is told of.
  RawClient other(weir_.port());
  other.login();
  other.ask(query("LISTEN a"));
  other.ask(query("SET client_encoding = 'LATIN1'"));
  direct_.must("NOTIFY a, 'gr\u00fcn'");
  EXPECT_EQ(warning(other), "a notification on channel \"a\" was dropped");
  direct_.must("SELECT pg_notify('a', repeat('x', 150))"); // its length is not an ASCII byte
  EXPECT_EQ(other.read().value_or(Message{}).tag, 'A');
}

// Code that the text does not show listens on the client's own connection, which stays with it as
// ever.
TEST_F(ListeningTest, a_listen_that_cannot_be_seen_keeps_its_connection) {
  auto client = std::make_unique<Connection>(weir_.conninfo());
  client->must("LISTEN a");
  client->must("DO $$ BEGIN EXECUTE 'LISTEN hidden'; END $$");
  client->must("LISTEN b");
  direct_.must("NOTIFY a, '1'");
  direct_.must("NOTIFY b, '2'");
  EXPECT_EQ(heard_until(*client, "=2"), "a=1 b=2");
  direct_.must("NOTIFY hidden, '3'");
  EXPECT_EQ(heard_until(*client, "=3"), "hidden=3");
  PQsendQuery(two_.raw(), kPid.c_str());
  PQflush(two_.raw());
  client.reset();
  const ResultPtr result(PQgetResult(two_.raw()));
  EXPECT_EQ(PQresultStatus(result.get()), PGRES_TUPLES_OK);
}

// Nobody is configured to log in for it.
TEST_F(ListeningTest, without_a_listening_connection_it_is_as_ever) {
  Pgweir weir(cluster_, with({{"sr_check_user", ""}, {"health_check_user", ""}}));
  Connection client(weir.conninfo());
  client.must("LISTEN a");
  direct_.must("NOTIFY a, 'x'");
  EXPECT_EQ(heard_until(client, "=x"), "a=x");
}

TEST_F(ListeningTest, two_children) {
  Pgweir weir(cluster_, with({{"num_init_children", "2"}}));
  std::vector<std::unique_ptr<Connection>> clients;
  for (int i = 0; i < 12; ++i) {
    clients.push_back(std::make_unique<Connection>(weir.conninfo()));
    clients.back()->must("LISTEN a");
  }
  Connection speaker(weir.conninfo());
  for (int i = 0; i < 20; ++i) speaker.must("NOTIFY a, '" + std::to_string(i) + "'");
  std::string expected = "a=0";
  for (int i = 1; i < 20; ++i) expected += " a=" + std::to_string(i);
  for (auto& client : clients) EXPECT_EQ(heard_until(*client, "=19"), expected);
  // Idle for longer than it takes to become a snapshot, or to be moved.
  Connection sleeper(weir.conninfo());
  ASSERT_TRUE(expect_soon("somebody asleep", [&] {
    Connection observer(weir.socket_conninfo());
    const Answer answer = observer.exec("SHOW POOL_PROCESSES");
    const auto column =
        std::find(answer.columns.begin(), answer.columns.end(), "asleep") - answer.columns.begin();
    return std::any_of(answer.rows.begin(), answer.rows.end(), [&](const Row& row) {
      return row.at(static_cast<std::size_t>(column)).value_or("0") != "0";
    });
  }));
  direct_.must("NOTIFY a, 'end'");
  for (auto& client : clients) EXPECT_EQ(heard_until(*client, "=end"), "a=end");
}

TEST(ListeningRestartTest, a_restart_of_the_primary_disconnects_the_clients) {
  Cluster cluster;
  Pgweir weir(cluster, kSettings);
  RawClient listener(weir.port());
  listener.login();
  listener.ask(query("LISTEN a") + query("LISTEN b"));
  listener.read_to_ready();
  cluster.stop(0);
  cluster.start(0);
  EXPECT_EQ(last_words(listener), "E:57P01");
}

TEST(ListeningRestartTest, no_notification_is_lost_while_the_primary_is_silent) {
  Cluster cluster;
  Pgweir weir(cluster, kSettings);
  RawClient listener(weir.port());
  listener.login();
  listener.ask(query("LISTEN a"));
  Connection direct(cluster.conninfo(0));
  cluster.freeze(0);
  expect_soon("the health check fails", [&] { return weir.logged(") is down"); });
  cluster.thaw(0);
  direct.must("NOTIFY a, 'x'");
  ASSERT_FALSE(weir.logged("lost the shared LISTEN connection"));
  EXPECT_EQ(listener.read_to('A').size(), 1U);
}

TEST(ListeningRestartTest, clients_listen_again_on_another_primary) {
  Cluster cluster;
  Pgweir weir(cluster, kSettings);
  RawClient listener(weir.port());
  listener.login();
  listener.ask(query("LISTEN a"));
  cluster.kill_hard(0);
  cluster.promote(1);
  EXPECT_EQ(last_words(listener), "E:57P01");
  RawClient again(weir.port());
  again.login();
  EXPECT_EQ(outline(again.ask(query("LISTEN a"))), "C:LISTEN Z:I");
  Connection direct(cluster.conninfo(1));
  direct.must("NOTIFY a, 'x'");
  EXPECT_EQ(again.read_to('A').size(), 1U);
}

} // namespace
} // namespace weir::test
