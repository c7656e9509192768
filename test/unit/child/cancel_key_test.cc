#include "child/protocol/cancel_key.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include "common/shmem/login_ids.h"

namespace weir::child {
namespace {

using Kind = CancelRoute::Kind;

TEST(CancelKey, layout_with_peers) {
  struct {
    std::uint32_t index;
    std::uint32_t secret;
    int peer;
    CancelKey key;
  } const cases[] = {
      {0, 0, 1, {0x01010000, 3}},
      {0, 0, 0x1234, {0x01341200, 3}},
      {0, 0, 65535, {0x01ffff00, 3}},
      {kIdsPerPeer - 1, 0xffffffff, 1, {0x7f0100ff, 0xffffffff}},
      {0x167, 0x89abcdef, 2, {0x02020067, 0x89abcdef}},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(peer_key(c.index, c.secret, c.peer), c.key) << c.peer;
    EXPECT_EQ(peer_of(c.key), c.peer);
    EXPECT_EQ(peer_index(c.key.pid), c.index);
    EXPECT_EQ(hops_left(c.key), 3);
    EXPECT_TRUE(is_login_id(c.key.pid));
  }
  EXPECT_GE(peer_index(0), kIdsPerPeer);
}

TEST(CancelKey, layout_without) {
  for (const int children : {2, 6, 4000}) {
    const std::uint64_t period = ids_per_child(children);
    for (const std::uint64_t login : {std::uint64_t{0}, period - 1, period}) {
      for (const int child : {0, children - 1}) {
        const std::uint32_t id = local_id(login, child, children);
        EXPECT_TRUE(is_login_id(id));
        EXPECT_EQ(first_child_of(id, children), child);
        EXPECT_NE(id, local_id(login + 1, child, children));
      }
    }
  }
}

TEST(CancelKey, peer_ids_in_use_are_skipped) {
  const auto table = std::make_unique<shmem::PeerIdTable>();
  EXPECT_EQ(table->acquire(0), 0U);
  table->release(0);
  for (std::uint32_t i = 1; i < shmem::PeerIdTable::kSize; ++i) ASSERT_EQ(table->acquire(1), i);
  EXPECT_EQ(table->acquire(0), 0U);
  EXPECT_EQ(table->acquire(0), std::nullopt);
  table->adopt(1, 0);
  table->release_all(1);
  EXPECT_EQ(table->acquire(0), 2U);
}

TEST(CancelKey, where_it_goes) {
  config::SectionSettings line;
  line.host = "h";
  const std::map<int, config::SectionSettings> peers{{1, line}, {2, line}};
  const CancelKey to_two = peer_key(99, 99, 2);
  struct {
    const char* name;
    CancelKey key;
    int own;
    Kind kind;
  } const cases[] = {
      {"no peers at all", to_two, 0, Kind::Own},
      {"ours", to_two, 2, Kind::Own},
      {"ours, at its last hop", {to_two.pid, to_two.secret & ~3U}, 2, Kind::Own},
      {"another's", to_two, 1, Kind::Peer},
      {"another's, at its last hop", {to_two.pid, to_two.secret & ~3U}, 1, Kind::NoHopsLeft},
      {"nobody's", peer_key(99, 99, 3), 1, Kind::NoSuchPeer},
      {"of no peer", {1, 3}, 1, Kind::NoSuchPeer},
      {"of zeros", {0, 0}, 1, Kind::NoHopsLeft},
      {"of ones", {0xffffffff, 0xffffffff}, 1, Kind::NoSuchPeer},
  };
  for (const auto& c : cases) EXPECT_EQ(route_of(c.key, c.own, peers).kind, c.kind) << c.name;
}

// However the tables of the peers point at one another, a request ends.
TEST(CancelKey, circles_end) {
  config::SectionSettings line;
  const std::map<int, config::SectionSettings> peers{{3, line}};
  CancelKey key = peer_key(12345, 1, 3);
  int hops = 0;
  for (CancelRoute route = route_of(key, 1, peers); route.kind == Kind::Peer;
       route = route_of(key, 1 + hops % 2, peers)) {
    EXPECT_TRUE(is_same_client(key, route.key));
    EXPECT_EQ(hops_left(route.key), hops_left(key) - 1);
    key = route.key;
    ++hops;
  }
  EXPECT_EQ(hops, 3);
}

TEST(CancelKey, clients_are_told_apart) {
  EXPECT_TRUE(rc::check("whatever is at random tells", [] {
    const auto secret = *rc::gen::arbitrary<std::uint32_t>();
    const auto other = *rc::gen::arbitrary<std::uint32_t>();
    const auto index = *rc::gen::inRange(1U, kIdsPerPeer);
    const int peer = *rc::gen::inRange(1, 65536);
    const CancelKey key = peer_key(index, secret, peer);
    RC_ASSERT(is_same_client(key, peer_key(index, other, peer)) == (secret / 4 == other / 4));
    RC_ASSERT(!is_same_client(key, peer_key(index - 1, secret, peer)));
    RC_ASSERT(peer_of(key) == peer);
  }));
}

} // namespace
} // namespace weir::child
