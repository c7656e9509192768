// Every answer that pgweir itself gives inside a block that no server has.
#include "child/protocol/held_block.h"

#include <gtest/gtest.h>

#include "parser/classify.h"

namespace weir::child {
namespace {

using Kind = BlockAnswer::Kind;

struct Row {
  HeldBlock block;
  const char* sql;
  Kind kind;
  const char* tag;
  HeldBlock after;
};

constexpr HeldBlock kNone = HeldBlock::None;
constexpr HeldBlock kHeld = HeldBlock::Held;
constexpr HeldBlock kAborted = HeldBlock::Aborted;

const Row kRows[] = {
    {kNone, "BEGIN", Kind::Complete, "BEGIN", kHeld},
    {kNone, "START TRANSACTION READ ONLY", Kind::Complete, "BEGIN", kHeld},
    {kNone, "COMMIT", Kind::Server, "", kNone}, // the server's warning
    {kNone, "ROLLBACK", Kind::Server, "", kNone},
    {kNone, "SELECT 1", Kind::Server, "", kNone},
    {kNone, "SET TRANSACTION READ ONLY", Kind::Server, "", kNone},
    {kHeld, "BEGIN", Kind::Server, "", kNone},
    {kHeld, "COMMIT", Kind::Complete, "COMMIT", kNone},
    {kHeld, "END", Kind::Complete, "COMMIT", kNone},
    {kHeld, "COMMIT AND CHAIN", Kind::Complete, "COMMIT", kHeld},
    {kHeld, "ROLLBACK", Kind::Complete, "ROLLBACK", kNone},
    {kHeld, "ABORT", Kind::Complete, "ROLLBACK", kNone},
    {kHeld, "ROLLBACK AND CHAIN", Kind::Complete, "ROLLBACK", kHeld},
    {kHeld, "SET TRANSACTION READ ONLY", Kind::Complete, "SET", kHeld},
    {kHeld, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", Kind::Complete, "SET", kHeld},
    {kHeld, "SET transaction_read_only = on", Kind::Complete, "SET", kHeld},
    {kHeld, "SET TRANSACTION SNAPSHOT '00000003-1'", Kind::Server, "", kNone},
    {kHeld, "SET transaction_read_only = maybe", Kind::Server, "", kNone},
    {kHeld, "SET work_mem = '1MB'", Kind::Server, "", kNone},
    {kHeld, "SAVEPOINT s", Kind::Complete, "SAVEPOINT", kHeld},
    {kHeld, "ROLLBACK TO s", Kind::Server, "", kNone},
    {kHeld, "PREPARE TRANSACTION 'x'", Kind::Server, "", kNone},
    {kHeld, "SELECT 1", Kind::Server, "", kNone},
    {kHeld, "", Kind::Server, "", kNone},
    {kAborted, "SELECT 1", Kind::Refused, "", kAborted},
    {kAborted, "BEGIN", Kind::Refused, "", kAborted},
    {kAborted, "SET TRANSACTION READ ONLY", Kind::Refused, "", kAborted},
    {kAborted, "SAVEPOINT t", Kind::Refused, "", kAborted},
    {kAborted, "this is no SQL", Kind::Refused, "", kAborted},
    {kAborted, "", Kind::Empty, "", kAborted},
    {kAborted, "COMMIT", Kind::Complete, "ROLLBACK", kNone},
    {kAborted, "ROLLBACK", Kind::Complete, "ROLLBACK", kNone},
    {kAborted, "ROLLBACK AND CHAIN", Kind::Complete, "ROLLBACK", kHeld},
    {kAborted, "ROLLBACK TO s", Kind::Complete, "ROLLBACK", kHeld},
};

TEST(HeldBlock, EveryRow) {
  for (const Row& row : kRows) {
    const auto facts = parser::classify(row.sql);
    const BlockAnswer answer = answer_in_block(row.block, facts.statements.front(), true, true);
    EXPECT_EQ(answer.kind, row.kind) << row.sql;
    if (row.kind == Kind::Server) continue;
    EXPECT_EQ(answer.tag, row.tag) << row.sql;
    EXPECT_EQ(answer.after, row.after) << row.sql;
  }
}

TEST(HeldBlock, OnlyWhatMayBeHeld) {
  EXPECT_EQ(answer_in_block(kNone, parser::classify("BEGIN").statements.front(), false, true).kind,
            Kind::Server);
}

TEST(HeldBlock, ModesThatAStandbyAccepts) {
  const auto accepts = [](const char* sql) {
    return any_server_accepts(parser::classify(sql).statements.front());
  };
  for (const char* sql : {"BEGIN", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ",
                          "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"})
    EXPECT_TRUE(accepts(sql)) << sql;
  for (const char* sql : {"BEGIN READ WRITE", "BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY",
                          "SET TRANSACTION READ WRITE", "SET transaction_read_only = off"})
    EXPECT_FALSE(accepts(sql)) << sql;
}

TEST(HeldBlock, ASavepointThatDoesNotExist) {
  const BlockAnswer answer =
      answer_in_block(kAborted, parser::classify("ROLLBACK TO s").statements.front(), true, false);
  EXPECT_EQ(answer.kind, Kind::NoSavepoint);
  EXPECT_EQ(answer.after, kAborted);
}

} // namespace
} // namespace weir::child
