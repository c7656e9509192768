// The keys by which clients cancel their statements, and where a request goes. Pure.
//
// A key is a process ID, here called the login ID, and a secret. A login ID is a positive int4
// above any Linux process ID, so no server mistakes it for one of its processes.
//
// Without peer_id, the ID also identifies the child that accepted the client. With peer_id the
// layout is PgBouncer's, so that any pgweir or PgBouncer of [peers] can forward a request:
//   bytes 0 and 3   the client's index; byte 0 is 1 to 127
//   bytes 1 and 2   peer_id, low byte first
//   bytes 4 to 7    the secret; its two lowest bits count the hops left, at first 3
#pragma once

#include <cstdint>
#include <map>

#include "common/config/section_settings.h"

namespace weir::child {

struct CancelKey {
  std::uint32_t pid = 0;
  std::uint32_t secret = 0;
  bool operator==(const CancelKey&) const = default;
};

inline constexpr std::uint32_t kFirstLoginId = (1U << 22U) + 1; // PID_MAX_LIMIT + 1
inline constexpr std::uint32_t kIdsPerPeer = 127 * 256;

constexpr bool is_login_id(std::uint32_t id) {
  return id >= kFirstLoginId && id <= INT32_MAX;
}

// Marks the ID in a request that a replica of peer_host has forwarded. No login ID has this bit.
inline constexpr std::uint32_t kForwardedBit = 1U << 31U;

// A child's IDs repeat after this many logins.
std::uint32_t ids_per_child(int children);
std::uint32_t local_id(std::uint64_t login, int child, int children);
// The child that has given out this local_id().
int first_child_of(std::uint32_t login_id, int children);

// `index` is below kIdsPerPeer, and `peer_id` is 1 to 65535.
CancelKey peer_key(std::uint32_t index, std::uint32_t secret, int peer_id);
// At least kIdsPerPeer if peer_key() cannot have made the ID.
std::uint32_t peer_index(std::uint32_t login_id);

int peer_of(CancelKey key);
int hops_left(CancelKey key);
// The same client's, however many hops are left.
bool is_same_client(CancelKey a, CancelKey b);

struct CancelRoute {
  enum class Kind : std::uint8_t {
    Own,  // a client of this pgweir, if of anybody
    Peer, // `key` is to be sent to `peer`
    NoSuchPeer,
    NoHopsLeft, // it has been going round in a circle
  } kind = Kind::Own;
  int peer = 0;
  CancelKey key; // with a hop less
};

// OWN_ID: peer_id; 0: there are no peers, and every key is one of ours.
CancelRoute route_of(CancelKey key, int own_id,
                     const std::map<int, config::SectionSettings>& peers);

} // namespace weir::child
