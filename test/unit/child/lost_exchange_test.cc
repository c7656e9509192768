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
  const char* told; // SQLSTATE and status, or "closed" and SQLSTATE
  bool same_block = false;
  bool has_savepoints = false;
};

const Row kRows[] = {
    // One alone.
    {'I', {"INSERT INTO t VALUES (1)"}, "40003I"},
    {'I', {"SHOW work_mem"}, "40001I"},
    {'I', {"VACUUM ..."}, "closed 40003"},
    {'I', {"INSERT INTO t VALUES (1) ..."}, "closed 40001"},
    {'I', {"BEGIN"}, "40001E"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1)"}, "40001E"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1); COMMIT"}, "40003I"},
    {'I', {"this cannot be parsed"}, "40003I"},
    {'T', {"INSERT INTO t VALUES (1)"}, "40001E", true},
    {'T', {"COMMIT"}, "40003I"},
    {'T', {"PREPARE TRANSACTION 'x'"}, "40003I"},
    {'T', {"ROLLBACK"}, "doneI"},
    {'T', {"SHOW work_mem; ROLLBACK"}, "40001I"},
    {'T', {"COMMIT AND CHAIN"}, "40003E"},
    {'T', {"ROLLBACK AND CHAIN"}, "40001E"},
    {'T', {"this cannot be parsed"}, "40003E", true},
    {'E', {"SELECT 1"}, "25P02E", true},
    {'E', {"COMMIT"}, "40001I"},
    // Savepoints count only if their transaction would stay open.
    {'T', {"INSERT INTO t VALUES (1)"}, "closed 40001", true, true},
    {'T', {"SAVEPOINT a"}, "closed 40001", true},
    {'E', {"ROLLBACK TO a"}, "closed 40001", true, true},
    {'E', {"ROLLBACK TO a; COMMIT"}, "40003I", false, true},
    {'T', {"COMMIT"}, "40003I", false, true},
    {'T', {"ROLLBACK"}, "doneI", false, true},
    // A pipeline is in doubt if any part of it is.
    {'I', {"SHOW work_mem", "INSERT INTO t VALUES (2)", "SHOW work_mem"}, "closed 40003"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)"}, "closed 40001"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "closed 40003"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)", "ROLLBACK", "SHOW work_mem"}, "closed 40001"},
    {'T', {"INSERT INTO t VALUES (1)", "COMMIT", "BEGIN"}, "closed 40003"},
    {'E', {"COMMIT", "BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "closed 40003"},
    {'T', {"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2) ..."}, "closed 40001", true},
};

std::string text_of(const LostAnswer& answer) {
  using Reply = LostAnswer::Reply;
  if (answer.reply == Reply::Disconnect) return "closed " + std::string(answer.sqlstate);
  if (answer.reply == Reply::Ready) return {answer.status};
  return std::string(answer.reply == Reply::Rollback ? "done" : answer.sqlstate) + answer.status;
}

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
    const LostAnswer lost = answer_lost(exchanges, {row.status, row.has_savepoints});
    EXPECT_EQ(text_of(lost), row.told) << name;
    EXPECT_EQ(lost.same_block, row.same_block) << name;
  }
}

TEST(LostExchange, a_sync_alone_has_no_error) {
  LostExchange sync;
  sync.asks = false;
  EXPECT_EQ(text_of(answer_lost({sync}, {'T'})), "E");
  EXPECT_EQ(text_of(answer_lost({sync}, {.status = 'T', .has_savepoints = true})), "closed 40001");
  EXPECT_EQ(text_of(answer_lost({sync}, {.status = 'T', .is_pipeline = true})), "closed 40001");
}

TEST(LostExchange, a_rollback_gets_its_tag_once) {
  const LostExchange rollback{
      .did = {LostExchange::Did::Rollback}, .unanswered = {Sent::Query}, .has_tag = true};
  EXPECT_EQ(text_of(answer_lost({rollback}, {'E'})), "I");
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
