#include "common/shmem/endpoint_table.h"

namespace weir::shmem {

EndpointRow::State EndpointRow::state() const {
  State state;
  return state_.read(state) && state.key == key_ ? state : State{key_, {}, {}};
}

ServerEndpoint EndpointRow::endpoint() const {
  return state().endpoint;
}

void EndpointRow::record(ServerEndpoint found, Purpose purpose, std::int64_t now) {
  constexpr std::int64_t kLockExpiry = 10'000; // its holder may have been killed
  std::int64_t locked_at = locked_at_;
  if (locked_at != 0 && now - locked_at < kLockExpiry) return;
  if (!locked_at_.compare_exchange_strong(locked_at, now)) return;
  State next = state();
  found.server = completed(found.server, next.endpoint.server);
  next.history.add(found.server.id, now);
  const bool is_outranked =
      now - in_use_at_ < kInUseMs &&
      standing_of(found.server, next.endpoint, purpose) == Standing::Superseded;
  if (!is_outranked) next.endpoint = found;
  next.endpoint.balances = next.history.balances(now);
  state_.publish(next);
  checked_at_ = now;
  locked_at_ = 0;
}

bool EndpointRow::claim_check(std::int64_t now, std::int64_t period) {
  std::int64_t last = checked_at_;
  return now - last >= period && checked_at_.compare_exchange_strong(last, now);
}

EndpointRow* EndpointTable::find(std::uint64_t key, std::int64_t now) {
  constexpr std::size_t kProbes = 32;
  EndpointRow* spare = nullptr;
  std::uint64_t spare_key = 0;
  for (std::size_t i = 0; i < kProbes; ++i) {
    EndpointRow& row = rows_[(key + i) % kRows];
    const std::uint64_t owner = row.key_;
    if (owner == key) {
      row.wanted_at_ = now;
      return &row;
    }
    if (spare == nullptr && (owner == 0 || now - row.wanted_at_ >= kIdleMs)) {
      spare = &row;
      spare_key = owner;
    }
    if (owner == 0) break; // no key is ever removed, so this one is not further on
  }
  if (spare == nullptr) return nullptr;
  spare->wanted_at_ = now;
  const bool is_ours = spare->key_.compare_exchange_strong(spare_key, key) || spare_key == key;
  return is_ours ? spare : find(key, now);
}

} // namespace weir::shmem
