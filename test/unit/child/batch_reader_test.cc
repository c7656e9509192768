#include "child/protocol/batch_reader.h"
#include "test/unit/child/messages.h"
#include <gtest/gtest.h>

namespace weir::child {
namespace {

using enum BatchReader::Event;

struct BatchReaderTest : testing::Test {
  BatchReader::Event feed(const std::string& bytes) {
    reader.append(as_bytes(bytes));
    reader.keep();
    return reader.next();
  }
  BatchReader reader;
};

TEST_F(BatchReaderTest, WhereABatchEnds) {
  const std::string parse = msg::parse("", "SELECT 1");
  const std::string half = msg::parse("", std::string(40000, ' '));
  const std::tuple<std::string, Batch::End, std::size_t> cases[] = {
      {msg::query("a") + msg::query("b"), Batch::End::Complete, 1},
      {parse + msg::run(), Batch::End::Complete, 4},
      {parse + msg::frame('H'), Batch::End::Flush, 1},
      {parse + msg::frame('H') + msg::sync(), Batch::End::Complete, 2},
      {parse + msg::query("a"), Batch::End::BeforeQuery, 1},
      {half + half, Batch::End::Overflow, 1},
      {parse + msg::frame('d'), Batch::End::CopyData, 1},
      {parse + msg::parse("", std::string(70000, ' ')), Batch::End::Oversize, 2}};
  for (const auto& [bytes, end, items] : cases) {
    reader = {};
    ASSERT_EQ(feed(bytes), NewBatch) << msg::tags(bytes);
    EXPECT_EQ(std::pair(reader.batch().end, reader.batch().items.size()), std::pair(end, items))
        << msg::tags(bytes);
  }
}

TEST_F(BatchReaderTest, ABatchStaysUntilItIsConsumed) {
  const std::string bytes = msg::query("SELECT 1");
  EXPECT_EQ(feed(bytes.substr(0, 7)), NeedMore);
  EXPECT_EQ(feed(bytes.substr(7)), NewBatch);
  EXPECT_EQ(feed(msg::frame('X')), SameBatch);
  EXPECT_EQ(as_text(reader.batch().bytes), bytes);
  reader.consume(true);
  EXPECT_EQ(reader.next(), Terminate);
}

TEST_F(BatchReaderTest, AnOversizeMessageFollowsOnlyASentBatch) {
  const std::string bytes = msg::query(std::string(70000, ' '));
  feed(bytes + bytes + msg::frame('c'));
  reader.consume(true);
  EXPECT_EQ(reader.next(), Passthrough);
  EXPECT_EQ(reader.chunk().size(), bytes.size());
  EXPECT_EQ(reader.next(), NewBatch);
  reader.consume(false);
  EXPECT_EQ(reader.next(), CopyEnd);
}

TEST_F(BatchReaderTest, SkipsToSync) {
  reader.skip_to_sync();
  EXPECT_EQ(feed(msg::query("a") + msg::sync() + msg::query("b")), Skipped);
  EXPECT_EQ(reader.next(), SkippedSync);
  EXPECT_EQ(reader.next(), NewBatch);
}

TEST_F(BatchReaderTest, NamesTheMalformedMessage) {
  ASSERT_EQ(feed(msg::frame('B', "no terminator")), Violation);
  EXPECT_EQ(reader.take_error()->message, "invalid Bind message");
}

} // namespace
} // namespace weir::child
