#include "child/placement.h"

#include <gtest/gtest.h>

#include <tuple>
#include <utility>
#include <vector>

namespace weir::child {
namespace {

using Loads = std::vector<ChildLoad>;

ChildLoad busy(int thousandths) {
  return {true, thousandths};
}
constexpr ChildLoad kGone{false, 0};

struct Case {
  const char* what;
  Loads loads;
  int me;
  Move move;
};

TEST(Placement, WhoIsMovedWhere) {
  const Case cases[] = {
      {"both have time: all to the lower one", {busy(100), busy(200)}, 1, {0, 1000}},
      {"... which keeps its own", {busy(100), busy(200)}, 0, {}},
      {"nothing to do at all", {busy(0), busy(0)}, 1, {0, 1000}},
      {"together they would be too busy", {busy(300), busy(200)}, 1, {}},
      {"the lowest that has time", {busy(500), busy(100), busy(100)}, 2, {1, 1000}},
      {"a child that does not run takes nobody", {kGone, busy(100)}, 1, {}},
      {"one that ends gives nobody by itself", {busy(0), kGone}, 1, {}},
      {"full: half of the difference to the calmest",
       {busy(1000), busy(400), busy(0)},
       0,
       {2, 500}},
      {"... also to a lower one", {busy(300), busy(900)}, 1, {0, 333}},
      {"full, and so are all others", {busy(1000), busy(600)}, 0, {}},
      {"busy but not full", {busy(799), busy(0)}, 0, {}},
      {"alone", {busy(1000)}, 0, {}},
  };
  for (const Case& one : cases) EXPECT_EQ(choose_move(one.me, one.loads), one.move) << one.what;
}

// What a move leads to never asks for the move back.
TEST(Placement, NobodyIsMovedToAndFro) {
  for (int a = 0; a <= 1000; a += 25) {
    for (int b = 0; b <= 1000; b += 25) {
      Loads loads{busy(a), busy(b)};
      for (int me = 0; me < 2; ++me) {
        const Move move = choose_move(me, loads);
        if (move.to < 0) continue;
        Loads after = loads;
        const int moved = loads[static_cast<std::size_t>(me)].busy * move.thousandths / 1000;
        after[static_cast<std::size_t>(me)].busy -= moved;
        after[static_cast<std::size_t>(move.to)].busy += moved;
        EXPECT_NE(choose_move(move.to, after).to, me) << a << " " << b;
        EXPECT_LE(after[static_cast<std::size_t>(move.to)].busy, kFull);
      }
    }
  }
}

TEST(Placement, MigrationsFillAChildToHalf) {
  const struct {
    const char* what;
    std::int64_t clients;
    int children;
    std::int64_t room;
  } cases[] = {
      {"empty", 0, 2, 50},
      {"one place left", 49, 2, 1},
      {"half full", 50, 2, 0},
      {"more than full", 120, 2, 0},
      {"five senders share the room", 10, 6, 8},
      {"more senders than places", 49, 32, 1},
      {"no sibling", 0, 1, 50},
  };
  for (const auto& one : cases)
    EXPECT_EQ(migration_room(one.clients, 100, one.children), one.room) << one.what;
}

TEST(Placement, SpreadClientsUseFewChildren) {
  const auto with = [](std::int64_t clients, bool waiters = false) {
    return ChildLoad{true, 0, clients, waiters};
  };
  using enum NewClient;
  const std::tuple<Loads, std::int64_t, std::vector<NewClient>> cases[] = {
      {{with(0), with(0), with(0)}, 0, {Mine, Mine, Anothers}},
      {{with(9), with(8), with(0)}, 0, {Whoevers, Mine, Anothers}},
      {{with(4), with(3), with(0)}, 4, {Anothers, Mine, Anothers}},
      {{with(4), with(4), with(0), with(0)}, 4, {Anothers, Anothers, Mine, Anothers}},
      {{with(4), with(9), with(3)}, 4, {Anothers, Anothers, Mine}},
      {{with(5), with(4), with(4)}, 4, {Whoevers, Mine, Mine}},
      {{with(1, true), with(1)}, 0, {Whoevers, Mine}},
      {{kGone, with(1), with(1), with(0)}, 0, {Anothers, Mine, Mine, Anothers}},
      {{kGone, kGone}, 0, {Mine, Mine}}};
  for (const auto& [loads, max_pool, expected] : cases) {
    std::vector<NewClient> found;
    for (int me = 0; std::cmp_less(me, loads.size()); ++me)
      found.push_back(whose_spread_client(me, loads, 2, max_pool));
    EXPECT_EQ(found, expected);
  }
}

TEST(Placement, the_clients_of_a_small_pool_are_gathered) {
  struct Gathered {
    const char* what;
    Loads loads;
    int pool_size;
    std::int64_t max_pool;
    std::vector<std::optional<NewClient>> expected;
  };
  using enum NewClient;
  const auto has = [](int clients, int load = 0) { return ChildLoad{true, load, clients}; };
  const std::vector<Gathered> cases = {
      {"the first client", {has(0), has(0), has(0)}, 1, 0, {Mine, Anothers, Anothers}},
      {"a replaced child", {has(0), has(9), has(0)}, 7, 0, {Anothers, Mine, Anothers}},
      {"enough for two", {has(5), has(4), has(0)}, 8, 0, {Whoevers, Mine, Anothers}},
      {"a busy child", {has(9, kFull), has(0), has(0)}, 1, 0, {Anothers, Mine, Anothers}},
      {"max_pool", {has(4), has(1), has(0)}, 1, 4, {Anothers, Mine, Anothers}},
      {"one is left", {kGone, has(3)}, 20, 0, {Anothers, Mine}},
      {"none has room", {kGone, has(3, kFull)}, 1, 0, {std::nullopt, std::nullopt}},
  };
  for (const Gathered& one : cases) {
    for (std::size_t me = 0; me < one.loads.size(); ++me)
      EXPECT_EQ(whose_gathered_client(static_cast<int>(me), one.loads, one.pool_size, one.max_pool),
                one.expected[me])
          << one.what << " " << me;
  }
}

TEST(Placement, a_new_client_wakes_one_child) {
  struct Whose {
    const char* what;
    Loads loads;
    std::vector<NewClient> expected;
  };
  using enum NewClient;
  const std::vector<Whose> cases = {
      {"nothing to do", {busy(0), busy(0)}, {Mine, Anothers}},
      {"little to do", {busy(kRoomy), busy(0)}, {Mine, Anothers}},
      {"enough for two", {busy(kRoomy), busy(10)}, {Whoevers, Whoevers}},
      {"the first is gone", {kGone, busy(10), busy(10)}, {Whoevers, Mine, Anothers}},
      {"alone", {busy(1000)}, {Mine}},
  };
  for (const Whose& one : cases) {
    for (std::size_t me = 0; me < one.loads.size(); ++me)
      EXPECT_EQ(whose_new_client(static_cast<int>(me), one.loads), one.expected[me])
          << one.what << " " << me;
  }
}

} // namespace
} // namespace weir::child
