#include "child/login/pair_messages.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

namespace weir::child {
namespace {

PairQuestion question() {
  return {3, ~std::uint64_t{0}, "app", "anna", std::string("datestyle\x01German\x02")};
}

PairAnswer answer() {
  PairAnswer answer;
  answer.number = 1234567890123;
  SessionSnapshot::Pair& pair = answer.pair.emplace();
  pair.from_primary = true;
  pair.parameters = {{"DateStyle", "ISO, MDY"}, {"application_name", ""}};
  pair.defaults_known = true;
  pair.search_path = {"anna", "public"};
  pair.serializable_default = false;
  pair.unusual_isolation = false;
  pair.checked_change = 300;
  pair.fingerprint = "16384/77";
  answer.oldest_change = 200;
  answer.has_startup_set = true;
  answer.startup_set = {{"DateStyle", "German, DMY"}};
  return answer;
}

TEST(PairMessages, come_out_as_they_went_in) {
  for (const PairQuestion& one : {question(), PairQuestion{0, 1, "d", "u", ""}}) {
    const auto back = decode_question(as_bytes(encode_question(one)));
    ASSERT_TRUE(back);
    EXPECT_EQ(*back, one);
  }
  PairAnswer unknown;
  unknown.number = 7;
  for (const PairAnswer& one : {answer(), unknown}) {
    const auto back = decode_answer(as_bytes(encode_answer(one)));
    ASSERT_TRUE(back);
    EXPECT_EQ(*back, one);
  }
}

TEST(PairMessages, cut_or_longer_they_are_none) {
  const std::string asked = encode_question(question());
  for (std::size_t size = 0; size < asked.size(); ++size)
    EXPECT_FALSE(decode_question(as_bytes(asked.substr(0, size)))) << size;
  EXPECT_FALSE(decode_question(as_bytes(asked + '\0')));
  const std::string told = encode_answer(answer());
  for (std::size_t size = 0; size < told.size(); ++size)
    EXPECT_FALSE(decode_answer(as_bytes(told.substr(0, size)))) << size;
  EXPECT_FALSE(decode_answer(as_bytes(told + '\0')));
}

TEST(PairMessages, a_question_that_cannot_be_is_refused) {
  const struct {
    const char* what;
    std::function<void(PairQuestion&)> change;
  } kCases[] = {
      {"nobody asks", [](PairQuestion& one) { one.asker = -1; }},
      {"no database", [](PairQuestion& one) { one.database.clear(); }},
      {"no user", [](PairQuestion& one) { one.user.clear(); }},
      {"a zero byte", [](PairQuestion& one) { one.user += '\0'; }},
  };
  for (const auto& one : kCases) {
    PairQuestion changed = question();
    one.change(changed);
    EXPECT_FALSE(decode_question(as_bytes(encode_question(changed)))) << one.what;
  }
}

TEST(PairMessages, an_answer_that_cannot_be_is_refused) {
  const struct {
    const char* what;
    std::function<void(PairAnswer&)> change;
  } kCases[] = {
      {"no parameters", [](PairAnswer& one) { one.pair->parameters.clear(); }},
      {"a parameter without a name",
       [](PairAnswer& one) { one.pair->parameters[0].first.clear(); }},
      {"a zero byte in a value", [](PairAnswer& one) { one.pair->parameters[0].second += '\0'; }},
      {"a zero byte in what was set", [](PairAnswer& one) { one.startup_set[0].second += '\0'; }},
      {"more than a server reports",
       [](PairAnswer& one) {
         one.startup_set.assign(1001, {"a", "b"});
       }},
  };
  for (const auto& one : kCases) {
    PairAnswer changed = answer();
    one.change(changed);
    EXPECT_FALSE(decode_answer(as_bytes(encode_answer(changed)))) << one.what;
  }
}

// Each text of the one kind in turn, with every byte replaced: refused, or read within its bounds.
TEST(PairMessages, changed_bytes_are_refused_or_read) {
  const std::string bytes = encode_answer(answer());
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    for (const int value : {0x00, 0x7f, 0x80, 0xff}) {
      std::string changed = bytes;
      changed[at] = static_cast<char>(value);
      if (const auto back = decode_answer(as_bytes(changed)); back && back->pair) {
        EXPECT_LE(back->pair->parameters.size(), bytes.size());
      }
    }
  }
}

} // namespace
} // namespace weir::child
