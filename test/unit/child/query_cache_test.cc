#include <gtest/gtest.h>

#include "child/read/cache_rules.h"
#include "child/read/result_store.h"

namespace weir::child {
namespace {

TEST(CacheRules, freshness) {
  constexpr std::int64_t kSecond = 1'000'000;
  constexpr std::int64_t kStamp = 100 * kSecond;
  struct Case {
    const char* name;
    Freshness rules;
    bool fresh;
  };
  const shmem::QuietPeriod quiet{kStamp, 105 * kSecond};
  const Case cases[] = {
      {"new", {kStamp, 99'999, kSecond}, true},
      {"written in the same millisecond", {kStamp, 100'000, kSecond}, false},
      {"being written", {kStamp, INT64_MAX, 0}, false},
      {"at the limit", {101 * kSecond, 0, kSecond}, true},
      {"past the limit", {(101 * kSecond) + 1, 0, kSecond}, false},
      {"no limit", {900 * kSecond, 0, 0}, true},
      {"expired", {103 * kSecond, 0, 0, 2 * kSecond}, false},
      {"quiet", {106 * kSecond, 0, kSecond, 0, quiet}, true},
      {"quiet, but expired", {106 * kSecond, 0, kSecond, 2 * kSecond, quiet}, false},
      {"no recent sample", {107 * kSecond, 0, kSecond, 0, quiet}, false},
      {"quiet only later", {105 * kSecond, 0, kSecond, 0, {kStamp + 1, 105 * kSecond}}, false},
      {"quiet for too long", {161 * kSecond, 0, kSecond, 0, {0, 161 * kSecond}}, false},
  };
  for (const Case& one : cases) EXPECT_EQ(is_fresh(kStamp, one.rules), one.fresh) << one.name;
}

int stored_of(HitRecord& record, int misses) {
  int stored = 0;
  for (int i = 0; i < misses; ++i) stored += record.on_miss() ? 1 : 0;
  return stored;
}

TEST(CacheRules, a_statement_that_rarely_hits_stores_a_sample_until_it_hits_again) {
  HitRecord record;
  EXPECT_EQ(stored_of(record, HitRecord::kPatience - 1), HitRecord::kPatience - 1);
  EXPECT_EQ(stored_of(record, 100 * HitRecord::kSamplePeriod), 100);
  for (int i = 0; i < 200; ++i) record.on_hit();
  EXPECT_EQ(stored_of(record, 100), 100);
}

TEST(CacheRules, a_child_gets_its_share_once_the_others_have_made_room) {
  EXPECT_EQ(share_of(100, 1, 0), 100U);
  EXPECT_EQ(share_of(100, 2, 90), 10U);
  EXPECT_EQ(share_of(100, 2, 110), 0U);
  EXPECT_EQ(share_of(100, 2, 10), 50U);
}

// All keys have the same hash.
CacheKey key(std::string_view bytes) {
  return {bytes, 7};
}

std::string_view reply_of(ResultStore& store, std::string_view bytes) {
  const ResultStore::Result* result = store.find(key(bytes));
  return result != nullptr ? result->reply : "none";
}

TEST(ResultStore, compares_whole_keys_and_evicts_the_least_recently_used) {
  ResultStore store;
  const ResultStore::Size limit{100'000, 2};
  store.put(key("a"), {{}, 0, "old"}, limit);
  store.put(key("a"), {{}, 0, "1"}, limit);
  store.put(key("b"), {{}, 0, "2"}, limit);
  EXPECT_EQ(reply_of(store, "a"), "1");
  store.put(key("c"), {{}, 0, "3"}, limit);
  EXPECT_EQ(reply_of(store, "b"), "none");
  EXPECT_EQ(reply_of(store, "a"), "1");
  EXPECT_EQ(reply_of(store, "c"), "3");
  store.shrink_to({});
  EXPECT_EQ(store.size().bytes, 0U);
}

TEST(ResultStore, stays_within_its_size) {
  ResultStore store;
  const ResultStore::Size limit{10'000, 1000};
  const std::string reply(1000, 'x');
  for (int i = 0; i < 100; ++i) {
    store.put(key(std::to_string(i)), {{}, 0, reply}, limit);
    ASSERT_LE(store.size().bytes, limit.bytes);
  }
  store.put(key("large"), {{}, 0, std::string(limit.bytes, 'x')}, limit);
  EXPECT_EQ(reply_of(store, "large"), "none");
  EXPECT_EQ(reply_of(store, "99"), reply);
}

} // namespace
} // namespace weir::child
