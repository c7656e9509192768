// A server says FATAL 57P01 and ends a connection, at every place around an answer: each
// request gets exactly one end, and a client that has lost something is disconnected.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "test/support/meddler.h"
#include "test/support/pgweir.h"
#include "test/support/raw_client.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

using namespace msg; // NOLINT: the builders read as the protocol's own names

std::string last_word() {
  std::string body;
  for (const char* field :
       {"SFATAL", "VFATAL", "C57P01", "Mterminating connection due to administrator command"})
    body += cstring(field);
  return tagged('E', body + '\0');
}

std::string asked(const std::string& sql, bool extended) {
  return extended ? parse("", sql) + bind("", "") + describe('P', "") + execute("") + sync()
                  : query(sql);
}

const std::string kRead = "SELECT v FROM plain WHERE id = 1";
const std::string kInsert = "INSERT INTO written(v) VALUES ('last word')";

std::ptrdiff_t count(const std::vector<Message>& answer, char tag) {
  return std::count_if(answer.begin(), answer.end(),
                       [tag](const Message& message) { return message.tag == tag; });
}

class LastWordTest : public testing::TestWithParam<const char*> {
protected:
  // Both the primary and the only standby that is read are behind somebody who interrupts them.
  const Cluster& cluster_ = Cluster::shared();
  Meddler primary_{cluster_.port(0)};
  Meddler standby_{cluster_.port(1)};
  Pgweir weir_{cluster_,
               {{"pool_mode", std::string("'") + GetParam() + "'"},
                {"backend_port0", std::to_string(primary_.port())},
                {"backend_port1", std::to_string(standby_.port())},
                {"backend_weight2", "0"},
                // The messages of a reset for the next client would be counted too.
                {"num_init_children", "1"},
                {"default_pool_size", GetParam() == std::string("session") ? "20" : "1"},
                {"query_wait_timeout", "60"}}};
  std::optional<RawClient> client_{weir_.port()};

  void SetUp() override {
    client_->login();
    client_->ask(query(kInsert));
    read_on_standby(); // so it is known by then what the INSERT does
  }
  void TearDown() override {
    Connection(cluster_.conninfo(0)).must("DELETE FROM written WHERE v = 'last word'");
  }

  void read_on_standby() {
    expect_soon("a read on the standby", [&] {
      client_->ask(query(kRead));
      const std::vector<int> nodes = weir_.nodes_of(kRead);
      return !nodes.empty() && nodes.back() == 1;
    });
  }
  // The request ends with its result and ReadyForQuery, or with 08006 and a closed connection.
  // True in the second case; the client has then logged in again.
  bool is_disconnected(const std::vector<Message>& answer, const std::string& where) {
    if (count(answer, 'E') == 0) {
      EXPECT_EQ(count(answer, 'Z'), 1) << where << ": " << outline(answer);
      EXPECT_EQ(count(answer, 'C'), 1) << where << ": " << outline(answer);
      return false;
    }
    EXPECT_EQ(outline({answer.back()}), "E:08006") << where << ": " << outline(answer);
    EXPECT_TRUE(client_->wait_closed()) << where;
    client_.emplace(weir_.port()).login();
    return true;
  }
  void expect_well(const std::string& where, bool block) {
    if (block) {
      EXPECT_EQ(outline(client_->ask(query("ROLLBACK"))), "C:ROLLBACK Z:I") << where;
    }
    EXPECT_EQ(outline(client_->ask(query("SHOW work_mem"))), "T D:4MB C:SHOW Z:I") << where;
  }
};

// The client's idle connection to the standby ends between the primary's last word and the end of
// that connection.
TEST_P(LastWordTest, of_the_primary) {
  for (const bool extended : {false, true}) {
    for (const bool block : {false, true}) {
      std::size_t messages = 1;
      for (std::size_t passing = 0; passing <= messages; ++passing) {
        const std::string where = std::string(extended ? "extended, " : "simple, ") +
                                  (block ? "in a block, " : "") + "behind message " +
                                  std::to_string(passing);
        read_on_standby();
        if (block) {
          ASSERT_EQ(outline(client_->ask(query("BEGIN"))), "C:BEGIN Z:T") << where;
        }
        primary_.interrupt("INSERT 0 1", passing, last_word());
        client_->send(asked(kInsert, extended));
        expect_soon("the last word", [&] { return primary_.interrupted(); });
        messages = primary_.messages();
        standby_.end_all();
        expect_soon("its end is known", [&] { return shown(weir_, 1, "connections") == "0"; });
        primary_.hang_up();
        const std::vector<Message> answer = client_->read_to_ready();
        const bool told = is_disconnected(answer, where);
        if (passing < messages || !block) {
          EXPECT_EQ(told, passing < messages) << where << ": " << outline(answer);
        }
        // The transaction is lost, so the next statement must not run.
        if (block && !told) {
          EXPECT_TRUE(is_disconnected(client_->read_to_ready(), where));
        }
        expect_well(where, false);
      }
      EXPECT_GE(messages, 2U);
    }
  }
}

TEST_P(LastWordTest, of_a_standby) {
  for (const bool extended : {false, true}) {
    for (const bool block : {false, true}) {
      std::size_t messages = 1;
      for (std::size_t passing = 0; passing <= messages; ++passing) {
        const std::string where = std::string(extended ? "extended, " : "simple, ") +
                                  (block ? "in a block, " : "") + "behind message " +
                                  std::to_string(passing);
        read_on_standby();
        if (block) {
          ASSERT_EQ(outline(client_->ask(query("BEGIN"))), "C:BEGIN Z:T") << where;
        }
        standby_.interrupt("row 1", passing, last_word());
        client_->send(asked(kRead, extended));
        expect_soon("the last word", [&] { return standby_.interrupted(); });
        messages = standby_.messages();
        standby_.hang_up();
        const std::vector<Message> answer = client_->read_to_ready();
        const bool told = is_disconnected(answer, where);
        EXPECT_LE(count(answer, 'D'), 1) << where << ": " << outline(answer);
        // Where pgweir has opened the block with the read, a Sync of its own stands behind.
        if (passing == 0 || (passing == messages && (extended || !block))) {
          EXPECT_EQ(count(answer, 'E'), 0) << where << ": " << outline(answer);
        }
        expect_well(where, block && !told);
      }
      EXPECT_GE(messages, 4U);
    }
  }
}

// RESET ends what a startup packet has set: pgweir sets it again before the client hears of the
// end, and loses its server meanwhile.
TEST_P(LastWordTest, while_startup_values_are_set_again) {
  std::size_t messages = 1;
  for (std::size_t passing = 0; passing <= messages; ++passing) {
    RawClient client(weir_.port());
    client.login("app", "app", {{"work_mem", "7MB"}});
    ASSERT_EQ(outline(client.ask(query("SHOW work_mem"))), "T D:7MB C:SHOW Z:I");
    ASSERT_EQ(outline(client.ask(query("SET work_mem = '8MB'"))), "C:SET Z:I");
    primary_.interrupt("7MB", passing, last_word());
    client.send(query("RESET ALL"));
    expect_soon("the last word", [&] { return primary_.interrupted(); });
    messages = primary_.messages();
    primary_.hang_up();
    EXPECT_EQ(outline(client.read_to_ready()), "C:RESET Z:I") << passing;
    EXPECT_EQ(outline(client.ask(query("SHOW work_mem"))), "T D:7MB C:SHOW Z:I") << passing;
  }
}

INSTANTIATE_TEST_SUITE_P(modes, LastWordTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

// Nothing is lost with it: the block is opened where its next statement goes. Drivers take a BEGIN
// that fails for no transaction, and their client would never get out of a failed one.
TEST(LastWordOfBegin, is_not_heard) {
  const Cluster& cluster = Cluster::shared();
  for (const char* mode : {"'session'", "'transaction'"}) {
    Meddler primary(cluster.port(0));
    const Pgweir weir(cluster, {{"pool_mode", mode},
                                {"backend_port0", std::to_string(primary.port())},
                                {"load_balance_mode", "off"},
                                {"query_wait_timeout", "60"}});
    RawClient client(weir.port());
    client.login();
    client.ask(query(kInsert));
    for (const char* begin : {"BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"}) {
      primary.interrupt("BEGIN", 0, last_word());
      client.send(query(begin));
      expect_soon("it was sent", [&] { return primary.interrupted(); });
      primary.hang_up();
      EXPECT_EQ(outline(client.read_to_ready()), "C:BEGIN Z:T") << mode;
      EXPECT_EQ(outline(client.ask(query("SHOW transaction_isolation"))),
                std::string("T D:") +
                    (std::string(begin) == "BEGIN" ? "read committed" : "repeatable read") +
                    " C:SHOW Z:T");
      EXPECT_EQ(outline(client.ask(query("COMMIT"))), "C:COMMIT Z:I");
    }
    Connection(cluster.conninfo(0)).must("DELETE FROM written WHERE v = 'last word'");
  }
}

} // namespace
} // namespace weir::test
