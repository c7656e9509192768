#include "child/protocol/cancel_key.h"

namespace weir::child {
namespace {

constexpr std::uint32_t kHopMask = 3;

} // namespace

std::uint32_t ids_per_child(int children) {
  return (INT32_MAX - kFirstLoginId) / static_cast<std::uint32_t>(children);
}

std::uint32_t local_id(std::uint64_t login, int child, int children) {
  const auto round = static_cast<std::uint32_t>(login % ids_per_child(children));
  return kFirstLoginId + round * static_cast<std::uint32_t>(children) +
         static_cast<std::uint32_t>(child);
}

int first_child_of(std::uint32_t login_id, int children) {
  return static_cast<int>((login_id - kFirstLoginId) % static_cast<std::uint32_t>(children));
}

CancelKey peer_key(std::uint32_t index, std::uint32_t secret, int peer_id) {
  const auto id = static_cast<std::uint32_t>(peer_id);
  return {((index >> 8U) + 1) << 24U | (id & 0xffU) << 16U | (id >> 8U & 0xffU) << 8U |
              (index & 0xffU),
          secret | kHopMask};
}

std::uint32_t peer_index(std::uint32_t login_id) {
  return ((login_id >> 24U) - 1) << 8U | (login_id & 0xffU);
}

int peer_of(CancelKey key) {
  return static_cast<int>((key.pid >> 16U & 0xffU) | (key.pid >> 8U & 0xffU) << 8U);
}
int hops_left(CancelKey key) {
  return static_cast<int>(key.secret & kHopMask);
}
bool is_same_client(CancelKey a, CancelKey b) {
  return a.pid == b.pid && (a.secret | kHopMask) == (b.secret | kHopMask);
}

CancelRoute route_of(CancelKey key, int own_id,
                     const std::map<int, config::SectionSettings>& peers) {
  using Kind = CancelRoute::Kind;
  const int peer = peer_of(key);
  if (own_id == 0 || peer == own_id) return {Kind::Own, own_id, key};
  if (hops_left(key) == 0) return {Kind::NoHopsLeft, peer, key};
  if (!peers.contains(peer)) return {Kind::NoSuchPeer, peer, key};
  return {Kind::Peer, peer, {key.pid, key.secret - 1}};
}

} // namespace weir::child
