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
  const char* told; // the reply and its status, or how the connection is closed
  bool same_block = false;
  bool has_savepoints = false;
};

const Row kRows[] = {
    // One alone.
    {'I', {"INSERT INTO t VALUES (1)"}, "closed in doubt"},
    {'I', {"SHOW work_mem"}, "closed"},
    {'I', {"VACUUM ..."}, "closed in doubt"},
    {'I', {"INSERT INTO t VALUES (1) ..."}, "closed"},
    {'I', {"BEGIN"}, "closed"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1)"}, "closed"},
    {'I', {"BEGIN; INSERT INTO t VALUES (1); COMMIT"}, "closed in doubt"},
    {'I', {"this cannot be parsed"}, "closed in doubt"},
    {'T', {"INSERT INTO t VALUES (1)"}, "closed", true},
    {'T', {"COMMIT"}, "closed in doubt"},
    {'T', {"PREPARE TRANSACTION 'x'"}, "closed in doubt"},
    {'T', {"ROLLBACK"}, "doneI"},
    {'T', {"SHOW work_mem; ROLLBACK"}, "closed"},
    {'T', {"COMMIT AND CHAIN"}, "closed in doubt"},
    {'T', {"ROLLBACK AND CHAIN"}, "closed"},
    {'T', {"this cannot be parsed"}, "closed in doubt", true},
    {'E', {"SELECT 1"}, "25P02E", true},
    {'E', {"COMMIT"}, "closed"},
    // Savepoints count only if their transaction would stay open.
    {'T', {"INSERT INTO t VALUES (1)"}, "closed", true, true},
    {'T', {"SAVEPOINT a"}, "closed", true},
    {'E', {"ROLLBACK TO a"}, "closed", true, true},
    {'E', {"ROLLBACK TO a; COMMIT"}, "closed in doubt", false, true},
    {'T', {"COMMIT"}, "closed in doubt", false, true},
    {'T', {"ROLLBACK"}, "doneI", false, true},
    // A pipeline is in doubt if any part of it is.
    {'I', {"SHOW work_mem", "INSERT INTO t VALUES (2)", "SHOW work_mem"}, "closed in doubt"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)"}, "closed"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "closed in doubt"},
    {'I', {"BEGIN", "INSERT INTO t VALUES (1)", "ROLLBACK", "SHOW work_mem"}, "closed"},
    {'T', {"INSERT INTO t VALUES (1)", "COMMIT", "BEGIN"}, "closed in doubt"},
    {'E', {"COMMIT", "BEGIN", "INSERT INTO t VALUES (1)", "COMMIT"}, "closed in doubt"},
    {'T', {"INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2) ..."}, "closed", true},
};

std::string text_of(const LostAnswer& answer) {
  using Reply = LostAnswer::Reply;
  if (answer.reply == Reply::Disconnect) return answer.in_doubt ? "closed in doubt" : "closed";
  if (answer.reply == Reply::Ready) return {answer.status};
  return std::string(answer.reply == Reply::Rollback ? "done" : "25P02") + answer.status;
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
  EXPECT_EQ(text_of(answer_lost({sync}, {.status = 'T', .has_savepoints = true})), "closed");
  EXPECT_EQ(text_of(answer_lost({sync}, {.status = 'T', .is_pipeline = true})), "closed");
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
