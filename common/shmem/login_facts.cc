#include "common/shmem/login_facts.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace weir::shmem {
namespace {

// The expiry time is not part of it, so children that store the same facts at once do not tear it.
struct LoginFactsImage {
  LoginFacts::Key key;
  std::uint64_t oldest_change;
  std::uint64_t size;
  std::array<char, LoginFacts::kMaxFactBytes> facts;
  std::uint64_t checksum;
};

std::uint64_t checksum_of(const LoginFactsImage& image) {
  return std::hash<std::string_view>()(
      {reinterpret_cast<const char*>(&image), offsetof(LoginFactsImage, checksum)});
}

} // namespace

std::optional<LoginFacts::Record> LoginFacts::find(Key key, Monotonic now) const {
  const std::size_t bucket = key[0] % kBuckets;
  for (std::size_t way = 0; way < kWays; ++way) {
    const Slot& slot = slots_[bucket][way];
    if (slot.tag != key[1] || slot.expires_ms <= monotonic_milliseconds(now)) continue;
    LoginFactsImage image;
    load_words(records_[bucket][way], &image);
    if (image.key == key && image.size <= kMaxFactBytes && image.checksum == checksum_of(image))
      return Record{image.oldest_change, std::string(image.facts.data(), image.size)};
  }
  return std::nullopt;
}

void LoginFacts::store(Key key, const Record& record, Monotonic now) {
  if (record.facts.size() > kMaxFactBytes) return;
  LoginFactsImage image{key, record.oldest_change, record.facts.size(), {}, 0};
  std::ranges::copy(record.facts, image.facts.begin());
  image.checksum = checksum_of(image);

  const std::size_t bucket = key[0] % kBuckets;
  auto& slots = slots_[bucket];
  std::size_t way = 0;
  for (std::size_t i = 1; i < kWays && slots[way].tag != key[1]; ++i) {
    if (slots[i].tag == key[1] || slots[i].expires_ms < slots[way].expires_ms) way = i;
  }
  static_assert(sizeof image == kWords * sizeof(Word));
  store_words(records_[bucket][way], &image);
  slots[way].tag = key[1];
  slots[way].expires_ms = monotonic_milliseconds(now + kLifetime);
}

} // namespace weir::shmem
