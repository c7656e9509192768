#include "child/placement.h"

#include <algorithm>

namespace weir::child {

Move choose_move(int me, std::span<const ChildLoad> children) {
  const ChildLoad& mine = children[static_cast<std::size_t>(me)];
  if (!mine.serves) return {};
  // Together with a lower one: its order decides who gives and who takes, so that two never pass
  // clients to and fro.
  for (int slot = 0; slot < me; ++slot) {
    const ChildLoad& other = children[static_cast<std::size_t>(slot)];
    if (other.serves && other.busy + mine.busy <= kFree) return {slot, 1000};
  }
  if (mine.busy < kFull) return {};
  int calmest = -1;
  for (int slot = 0; slot < static_cast<int>(children.size()); ++slot) {
    const ChildLoad& other = children[static_cast<std::size_t>(slot)];
    if (slot == me || !other.serves || other.busy > kCalm) continue;
    if (calmest < 0 || other.busy < children[static_cast<std::size_t>(calmest)].busy)
      calmest = slot;
  }
  if (calmest < 0) return {};
  const int surplus = (mine.busy - children[static_cast<std::size_t>(calmest)].busy) / 2;
  return {calmest, surplus * 1000 / mine.busy};
}

std::int64_t migration_room(std::int64_t clients, std::int64_t capacity, int children) {
  const std::int64_t room = std::max<std::int64_t>(0, capacity / 2 - clients);
  const int senders = std::max(1, children - 1);
  return (room + senders - 1) / senders;
}

NewClient whose_new_client(int me, std::span<const ChildLoad> children) {
  const ChildLoad& mine = children[static_cast<std::size_t>(me)];
  if (!mine.serves) return NewClient::Whoevers;
  bool others = false;
  for (int slot = 0; slot < static_cast<int>(children.size()); ++slot) {
    const ChildLoad& other = children[static_cast<std::size_t>(slot)];
    if (slot == me || !other.serves) continue;
    const bool one_is_enough = other.busy + mine.busy <= kRoomy;
    if (slot < me && one_is_enough) return NewClient::Anothers;
    others = others || !one_is_enough;
  }
  return others ? NewClient::Whoevers : NewClient::Mine;
}

NewClient whose_spread_client(int me, std::span<const ChildLoad> children, int spread,
                              std::int64_t max_pool) {
  const ChildLoad& mine = children[static_cast<std::size_t>(me)];
  std::int64_t used = 0;
  std::int64_t clients = 0;
  bool has_room = false;
  bool without_waiters = false;
  for (const ChildLoad& one : children) {
    if (used >= spread && has_room) {
      if (&one <= &mine) return NewClient::Anothers;
      break;
    }
    if (!one.serves) continue;
    ++used;
    clients += one.clients;
    has_room |= max_pool == 0 || one.clients < max_pool;
    without_waiters |= !one.has_waiters;
  }
  if (used == 0) return NewClient::Mine;
  if (is_overfull(me, children, max_pool)) return NewClient::Anothers;
  const bool fewest = mine.clients * used <= clients;
  return fewest && !(mine.has_waiters && without_waiters) ? NewClient::Mine : NewClient::Whoevers;
}

std::optional<NewClient> whose_gathered_client(int me, std::span<const ChildLoad> children,
                                               int pool_size, std::int64_t max_pool) {
  const auto has_room = [max_pool](const ChildLoad& one) {
    return one.serves && one.busy < kFull && (max_pool == 0 || one.clients < max_pool);
  };
  const ChildLoad& mine = children[static_cast<std::size_t>(me)];
  const auto candidates = std::ranges::count_if(children, has_room);
  if (candidates == 0) return std::nullopt;
  const auto rank = std::ranges::count_if(children, [&](const ChildLoad& one) {
    return has_room(one) &&
           (one.clients != mine.clients ? one.clients > mine.clients : &one < &mine);
  });
  const auto used = std::clamp<std::int64_t>(pool_size / kConnectionsPerChild, 1, candidates);
  if (!has_room(mine) || rank >= used) return NewClient::Anothers;
  const bool has_fewest = rank == used - 1;
  return has_fewest ? NewClient::Mine : NewClient::Whoevers;
}

bool is_overfull(int me, std::span<const ChildLoad> children, std::int64_t max_pool) {
  const ChildLoad& mine = children[static_cast<std::size_t>(me)];
  if (mine.serves && (max_pool == 0 || mine.clients < max_pool)) return false;
  return std::ranges::any_of(children, [&](const ChildLoad& other) {
    return other.serves && (!mine.serves || other.clients < max_pool);
  });
}

} // namespace weir::child
