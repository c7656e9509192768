#include "common/shmem/client_counts.h"

#include <functional>

namespace weir::shmem {
namespace {

// The two highest bits tell databases from users, and keep a key from being 0.
ClientCounts::Key tagged_hash(std::string_view name, std::uint64_t tag) {
  return (std::uint64_t{std::hash<std::string_view>()(name)} >> 2U) | (tag << 62U);
}

} // namespace

ClientCounts::Key ClientCounts::database_key(std::string_view name) {
  return tagged_hash(name, 1);
}

ClientCounts::Key ClientCounts::user_key(std::string_view name) {
  return tagged_hash(name, 2);
}

ClientCounts::Place ClientCounts::add(Key key) {
  Place chosen = kOverflow;
  for (std::size_t probe = 0; probe < kProbes; ++probe) {
    const auto place = static_cast<Place>((key + probe) % kEntries);
    const Key found = entries_[place].key;
    const bool first_free = chosen == kOverflow && entries_[place].clients == 0;
    if (found == key || first_free) chosen = place;
    if (found == key || found == 0) break;
  }
  if (chosen == kOverflow) {
    ++overflow_;
  } else {
    entries_[chosen].key = key;
    ++entries_[chosen].clients;
  }
  return chosen;
}

void ClientCounts::remove(Place place) {
  --(place == kOverflow ? overflow_ : entries_.at(place).clients);
}

std::optional<std::uint32_t> ClientCounts::count(Key key) const {
  if (overflow_ > 0) return std::nullopt;
  for (std::size_t probe = 0; probe < kProbes; ++probe) {
    const Entry& entry = entries_[(key + probe) % kEntries];
    const Key found = entry.key;
    if (found == 0) break;
    if (found != key) continue;
    const std::uint32_t clients = entry.clients;
    return entry.key == key ? clients : 0; // otherwise its last client has just left
  }
  return 0;
}

void ClientCounts::reset() {
  overflow_ = 0;
  for (Entry& entry : entries_) {
    entry.clients = 0;
    entry.key = 0;
  }
}

} // namespace weir::shmem
