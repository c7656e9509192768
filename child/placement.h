// Which child serves which clients. Processes that are hardly busy cost more than one that is: each
// is woken for less work, and shares nothing that is warm. So clients of pooling by transaction are
// served by as few children as are not busy, the lowest slots first, and spread over more when
// those are. Pure: loads in, advice out.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

namespace weir::child {

// Of the time in thousandths, as every child measures its own over about a second.
inline constexpr int kFree = 450; // two children that are together no busier become one
// ... and one of two that are no busier than this takes all new clients
inline constexpr int kRoomy = 650;
inline constexpr int kFull = 800; // one that is busier gives clients away
inline constexpr int kCalm = 500; // ... to one that is no busier than that

struct ChildLoad {
  bool serves = false; // runs, has room for clients, and has lately said how busy it is
  int busy = 0;        // thousandths
  std::int64_t clients = 0;
  bool has_waiters = false; // some of them wait for a server connection
};

struct Move {
  int to = -1;         // slot; -1: nobody is moved
  int thousandths = 0; // of the clients that are active
  bool operator==(const Move&) const = default;
};

// Whom of its clients the child ME should give away.
Move choose_move(int me, std::span<const ChildLoad> children);

// How many clients one child may send at a time to a sibling that has `clients` and descriptors for
// `capacity`. All siblings together fill it to about half: the rest is for the clients that it
// accepts while these are on their way.
std::int64_t migration_room(std::int64_t clients, std::int64_t capacity, int children);

// Whose a new client is, as the child ME sees it. One that nobody has to wake the others for, and
// move later.
enum class NewClient : std::uint8_t {
  Mine,     // this child serves all there is to serve
  Anothers, // a lower one does
  Whoevers, // there is enough to do for several
};
NewClient whose_new_client(int me, std::span<const ChildLoad> children);

// The same where clients are spread, because they cannot move later or one child is not enough.
// More active children than processors only cost CPU time, so the lowest `spread` take the clients.
// More join when each of those has `max_pool` clients, unless that is 0.
NewClient whose_spread_client(int me, std::span<const ChildLoad> children, int spread,
                              std::int64_t max_pool);

// The same where a pool is too small to give each child a share, and TLS keeps its clients or
// connections from moving. The children that have most clients take the new ones: one child for
// every kConnectionsPerChild of `pool_size`. A child that is busier than kFull or has `max_pool`
// clients leaves its place to the next. Nothing if no child has room.
inline constexpr int kConnectionsPerChild = 4;
std::optional<NewClient> whose_gathered_client(int me, std::span<const ChildLoad> children,
                                               int pool_size, std::int64_t max_pool);

// A further client of this child would be refused or wait, while another child could serve it.
bool is_overfull(int me, std::span<const ChildLoad> children, std::int64_t max_pool);

} // namespace weir::child
