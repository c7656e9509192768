// What is told of exchanges whose server was lost, as a table: each exchange is a text; "..." at
// its end: the Sync was not sent.
#include "child/protocol/lost_exchange.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "child/protocol/reply_tracker.h"
#include "parser/classify.h"

namespace weir::child {
namespace {

struct Row {
  char status;
  std::vector<std::string> exchanges;
  const char* told; // SQLSTATE and status of each
  bool same_block = false;
};

const Row kRows[] = {
    // One alone.
    {'I', {"INSERT INTO t VALUES (1)"}, "40003I"},
    {'I', {"SHOW work_mem"}, "40001I"},
    {'I', {"VACUUM ..."}, "40003I"},
    {'I', {"INSERT INTO t VALUES (1) ..."}, "40001I"},
    {'I', {"BEGIN"}, "40001E"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1)"}, "40001E"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1); COMMIT"}, "40003I"},
    {'I', {"this cannot be parsed"}, "40003I"},
    {'T', {"INSERT INTO t VALUES (1)"}, "40001E", true},
    {'T', {"COMMIT"}, "40003I"},
    {'T', {"PREPARE TRANSACTION 'x'"}, "40003I"},
    {'T', {"ROLLBACK"}, "doneI"},
    {'T', {"COMMIT AND CHAIN"}, "40003E"},
    {'T', {"ROLLBACK AND CHAIN"}, "40001E"},
    {'T', {"this cannot be parsed"}, "40003E", true},
    {'E', {"SELECT 1"}, "25P02E", true},
    {'E', {"COMMIT"}, "40001I"},
    // Several: what is committed by a later one is in doubt from its first on, and a block that has
    // failed says so.
    {'I', {"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"}, "40003I 40003I"},
    {'I', {"SHOW work_mem", "INSERT INTO t VALUES (2)", "SHOW work_mem"}, "40001I 40003I 40001I"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)"}, "40001E 25P02E"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "40003E 25P02E 40003I"},
    {'I',
     {"BEGIN", "INSERT INTO t VALUES (1)", "ROLLBACK", "SHOW work_mem"},
     "40001E 25P02E doneI 40001I"},
    {'T', {"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"}, "40001E 25P02E", true},
    {'T',
     {"INSERT INTO t VALUES (1)", "COMMIT", "INSERT INTO t VALUES (2)"},
     "40003E 40003I 40003I"},
    {'T', {"INSERT INTO t VALUES (1)", "COMMIT", "BEGIN"}, "40003E 40003I 40001E"},
    {'E', {"COMMIT", "BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "40001I 40003E 25P02E 40003I"},
    {'T', {"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2) ..."}, "40001E 25P02E", true},
};

TEST(LostExchange, what_each_is_told) {
  for (const Row& row : kRows) {
    std::vector<LostExchange> exchanges;
    std::string name(1, row.status);
    for (std::string text : row.exchanges) {
      name += " | " + text;
      LostExchange exchange;
      exchange.ended = !text.ends_with(" ...");
      if (!exchange.ended) text.resize(text.size() - 4);
      const parser::StatementFacts facts = parser::classify(text);
      add_what_was_done(&facts, exchange.did);
      exchange.unanswered = {Sent::Query};
      exchanges.push_back(exchange);
    }
    const LostAnswers lost = answer_lost(exchanges, row.status);
    std::string told;
    for (const auto& answer : lost.answers)
      told += (told.empty() ? "" : " ") +
              std::string(answer.rolls_back ? "done" : answer.sqlstate) + answer.status;
    EXPECT_EQ(told, row.told) << name;
    EXPECT_EQ(lost.same_block, row.same_block) << name;
  }
}

TEST(LostExchange, a_sync_alone_has_no_error) {
  LostExchange sync;
  sync.asks = false;
  const LostAnswers lost = answer_lost({sync}, 'T');
  ASSERT_EQ(lost.answers.size(), 1U);
  EXPECT_EQ(lost.answers[0].sqlstate, "");
  EXPECT_EQ(lost.answers[0].status, 'E');
}

TEST(LostExchange, what_pgweir_has_sent_is_not_the_clients) {
  ReplyTracker tracker;
  tracker.sent(Sent::Parse, true);
  tracker.sent(Sent::Bind, true);
  tracker.sent(Sent::Execute, true);
  tracker.sent_query_and_sync();
  tracker.sent(Sent::Parse);
  tracker.sent(Sent::Sync);
  EXPECT_EQ(tracker.outstanding(), (std::vector<Sent>{Sent::Query, Sent::Parse, Sent::Sync}));
}

} // namespace
} // namespace weir::child
