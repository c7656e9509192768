#include "child/read/plain_read.h"

#include <gtest/gtest.h>

#include "test/unit/child/component_fixture.h"

namespace weir::child {
namespace {

struct PlainReadTest : ComponentFixture {
  PlainRead plain(const std::string& bytes) {
    Batch& batch = read(bytes);
    return {batch, parsing.resolve(batch.items.front().text_facts())};
  }
};

TEST_F(PlainReadTest, MatchesOnlyAWholeReplyWithNothingElse) {
  const PlainRead simple = plain(msg::query("SELECT 1"));
  const std::string rows = msg::row();
  const std::string whole = rows + msg::done("SELECT 1");
  EXPECT_EQ(simple.match_reply(as_bytes(whole)), "SELECT 1");
  for (const std::string& bytes :
       {rows, rows + msg::frame('N', {'\0'}) + msg::done("SELECT 1"),
        rows + msg::done("SELECT 1", 'T'), rows + msg::error("22012"), whole + whole})
    EXPECT_FALSE(simple.match_reply(as_bytes(bytes))) << msg::tags(bytes);
}

TEST_F(PlainReadTest, TheExtendedFormHasItsAcknowledgements) {
  const PlainRead unnamed = plain(msg::parse("", "SELECT 1") + msg::run());
  const std::string start = msg::frame('1') + msg::frame('2');
  EXPECT_TRUE(unnamed.is_repeatable());
  EXPECT_TRUE(unnamed.match_reply(as_bytes(start + msg::done("SELECT 0"))));
  EXPECT_FALSE(unnamed.match_reply(as_bytes(start + msg::row() + msg::done("SELECT 1"))));
}

} // namespace
} // namespace weir::child
