// Slot, in 64-bit words:
//   0 checksum of the words that follow
//   1 words in all (upper half), offset of the next slot of the bucket (lower half)
//   2 generation (upper half), seconds when learnt (lower half)
//   3 hash of the key
//   4 epoch of the last change of everything in its database
//   5 key: kind, length of database, length of name (a byte each), database, name; padded with
//     zeros to whole words
//   . epoch of the request, number of dependencies, then their places in the array of changes
//   . length of the versions, then their bytes; padded likewise
//   . number of schemas, then for each the flags, effects and texts, each text behind its length;
//     effects have four bytes, other numbers two; padded likewise
// Words 3 to the end of the key are compared as they are.
#include "common/shmem/catalog_facts.h"
#include "common/base/catalog_name.h"
#include "common/base/check.h"
#include "common/shmem/catalog_facts_encoding.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <new>
#include <optional>
#include <utility>

namespace weir::shmem {

struct CatalogFacts::Header {
  std::uint64_t epoch;
  std::uint64_t base;           // the epoch of the last bump_epoch()
  std::uint64_t state;          // generation (upper half), bytes of its arena in use (lower half)
  std::uint64_t shared_changes; // the count of those that affect all databases
  std::uint32_t buckets;
  std::uint32_t arena_bytes; // of each half
  std::uint32_t changes;     // entries of that array
  std::uint32_t check_words;
};

namespace {

constexpr std::size_t kHeaderBytes = 64;
constexpr std::uint32_t kFirstOffset = 8; // 0 means none
constexpr int kMaxSteps = 64;             // along one bucket
constexpr std::size_t kPrefixWords = 5;
constexpr std::size_t kMaxBytes = std::size_t{1} << 31;

constexpr std::size_t kMaxDependencies = 20'000;
constexpr std::string_view kAnyName = "\n"; // changes with every name of its database

std::uint64_t load(std::uint64_t& word, std::memory_order order = std::memory_order_relaxed) {
  return std::atomic_ref<std::uint64_t>(word).load(order);
}

void store(std::uint64_t& word, std::uint64_t value) {
  std::atomic_ref<std::uint64_t>(word).store(value, std::memory_order_relaxed);
}

bool exchange(std::uint64_t& word, std::uint64_t& expected, std::uint64_t desired) {
  return std::atomic_ref<std::uint64_t>(word).compare_exchange_weak(
      expected, desired, std::memory_order_acq_rel, std::memory_order_acquire);
}

std::uint64_t pair_of(std::uint32_t upper, std::uint32_t lower) {
  return std::uint64_t{upper} << 32 | lower;
}
std::uint32_t upper_of(std::uint64_t word) {
  return static_cast<std::uint32_t>(word >> 32);
}
std::uint32_t lower_of(std::uint64_t word) {
  return static_cast<std::uint32_t>(word);
}

std::uint64_t hash_words(std::span<const std::uint64_t> words, std::uint64_t seed) {
  std::uint64_t hash = seed ^ (words.size() * 0x9E3779B97F4A7C15);
  for (const std::uint64_t word : words) {
    hash = (hash ^ word) * 0xD6E8FEB86659FD93;
    hash ^= hash >> 32;
    hash *= 0x9FB21C651E98DF25;
    hash ^= hash >> 29;
  }
  return hash;
}

std::uint64_t checksum(std::span<const std::uint64_t> image) {
  return hash_words(image.subspan(1), 0x243F6A8885A308D3);
}

// Words 3 … end of key of a slot; the hash stands first.
std::vector<std::uint64_t> make_key(std::uint64_t epoch, std::string_view database, FactKind kind,
                                    std::string_view name) {
  std::vector<std::uint64_t> key{0, epoch};
  key.reserve(2 + (3 + database.size() + name.size() + 7) / 8);
  WordWriter writer(key);
  writer.byte(static_cast<std::size_t>(kind));
  writer.byte(database.size());
  writer.byte(name.size());
  writer.text(database);
  writer.text(name);
  key[0] = hash_words(std::span(key).subspan(1), 0x13198A2E03707344);
  return key;
}

// Removes the versions from the front of a verified slot's value.
std::optional<std::string_view> take_versions(std::span<const std::uint64_t>& words) {
  if (words.empty() || words[0] > (words.size() - 1) * 8) return std::nullopt;
  const std::string_view bytes(reinterpret_cast<const char*>(words.data() + 1), words[0]);
  words = words.subspan(1 + (bytes.size() + 7) / 8);
  return bytes;
}

} // namespace

CatalogFacts CatalogFacts::create(std::span<std::byte> memory) {
  WEIR_CHECK(memory.size() >= kMinBytes);
  static_assert(sizeof(Header) <= kHeaderBytes);
  const std::size_t bytes = std::min(memory.size(), kMaxBytes) / 16 * 16;
  const std::size_t changes = bytes / 512;
  const std::size_t check_words = bytes / 256;
  const std::size_t half = (bytes - kHeaderBytes - (changes + check_words) * 8) / 16 * 8;
  const std::size_t buckets = std::bit_floor(half / 256);
  auto* header = new (memory.data()) Header{};
  header->epoch = header->base = 1;
  header->changes = static_cast<std::uint32_t>(changes);
  header->check_words = static_cast<std::uint32_t>(check_words);
  header->buckets = static_cast<std::uint32_t>(buckets);
  header->arena_bytes = static_cast<std::uint32_t>(half - buckets * 8);
  header->state = pair_of(1, kFirstOffset);
  CatalogFacts facts(header);
  for (const std::uint32_t generation : {0U, 1U})
    std::memset(facts.head_of(generation, 0), 0, buckets * 8);
  std::fill_n(facts.changes().data(), changes + check_words, 0);
  return facts;
}

CatalogFacts CatalogFacts::attach(std::span<std::byte> memory) {
  return CatalogFacts(std::launder(reinterpret_cast<Header*>(memory.data())));
}

std::uint64_t CatalogFacts::epoch() const {
  return load(header_->epoch, std::memory_order_acquire);
}

std::span<std::uint64_t> CatalogFacts::changes() const {
  return {slot_at(1, header_->arena_bytes), header_->changes};
}

std::uint64_t CatalogFacts::change_places(std::string_view database, std::string_view name) const {
  const std::uint32_t first = header_->changes / 4;
  const std::uint32_t count = header_->changes - first;
  const std::uint64_t hash =
      make_key(0, database_of(database), FactKind::Relation, name.substr(0, kMaxNameBytes))[0];
  return pair_of(first + upper_of(hash) % count, first + lower_of(hash) % count);
}

bool CatalogFacts::has_changed(std::uint64_t places, std::uint64_t epoch) const {
  const auto is_later = [&](std::uint32_t index) {
    return load(changes()[index % header_->changes], std::memory_order_acquire) > epoch;
  };
  return is_later(upper_of(places)) && is_later(lower_of(places));
}

std::size_t CatalogFacts::database_index(std::string_view database) const {
  return 2 * (std::hash<std::string_view>()(database_of(database)) % (header_->changes / 8));
}

// The second increment makes processes drop what they have copied in between.
void CatalogFacts::record_change(std::span<std::uint64_t* const> words,
                                 std::uint64_t& count) const {
  const std::atomic_ref<std::uint64_t> epoch(header_->epoch);
  const std::uint64_t changed = ++epoch;
  for (std::uint64_t* word : words) {
    for (std::uint64_t seen = load(*word); seen < changed && !exchange(*word, seen, changed);) {
    }
  }
  ++epoch;
  ++std::atomic_ref<std::uint64_t>(count);
}

void CatalogFacts::bump_epoch() const {
  record_change(std::array{&header_->base}, header_->shared_changes);
}

void CatalogFacts::note_shared_change() const {
  record_change({}, header_->shared_changes);
}

void CatalogFacts::invalidate(std::string_view database, std::span<const std::string> names) const {
  std::vector<std::uint64_t*> words;
  const auto add = [&](std::string_view name) {
    const std::uint64_t places = change_places(database, name);
    words.insert(words.end(), {&changes()[upper_of(places)], &changes()[lower_of(places)]});
  };
  std::ranges::for_each(names, add);
  if (!names.empty()) add(kAnyName);
  record_change(words, changes()[database_index(database) + 1]);
}

void CatalogFacts::invalidate_all(std::string_view database) const {
  const std::size_t index = database_index(database);
  record_change(std::array{&changes()[index]}, changes()[index + 1]);
}

std::uint64_t CatalogFacts::version(std::string_view database) const {
  return 1 + load(header_->shared_changes, std::memory_order_acquire) + own_changes(database);
}

std::uint64_t CatalogFacts::own_changes(std::string_view database) const {
  return load(changes()[database_index(database) + 1], std::memory_order_acquire);
}

std::uint64_t CatalogFacts::base_epoch(std::string_view database) const {
  return std::max(load(header_->base, std::memory_order_acquire),
                  load(changes()[database_index(database)], std::memory_order_acquire));
}

bool CatalogFacts::has_changed(std::string_view database, std::string_view name,
                               std::uint64_t epoch) const {
  return base_epoch(database) > epoch || has_changed(change_places(database, name), epoch);
}

CatalogChecks CatalogFacts::checks() const {
  return CatalogChecks({changes().data() + header_->changes, header_->check_words});
}

// Removes the epoch and the dependencies from the front of a slot's value.
bool CatalogFacts::is_current(std::span<const std::uint64_t>& value) const {
  if (value.size() < 2 || value[1] > value.size() - 2) return false;
  const std::uint64_t requested = value[0];
  const auto dependencies = value.subspan(2, value[1]);
  value = value.subspan(2 + dependencies.size());
  return std::ranges::none_of(dependencies,
                              [&](std::uint64_t places) { return has_changed(places, requested); });
}

std::uint32_t CatalogFacts::generation() const {
  return upper_of(load(header_->state, std::memory_order_acquire));
}

std::uint64_t* CatalogFacts::head_of(std::uint32_t generation, std::uint64_t hash) const {
  auto* base = reinterpret_cast<std::byte*>(header_) + kHeaderBytes;
  const std::size_t half = std::size_t{header_->buckets} * 8 + header_->arena_bytes;
  auto* heads = reinterpret_cast<std::uint64_t*>(base + (generation & 1) * half);
  return heads + (hash & (header_->buckets - 1));
}

std::uint64_t* CatalogFacts::slot_at(std::uint32_t generation, std::uint32_t offset) const {
  return head_of(generation, 0) + header_->buckets + offset / 8;
}

CatalogFacts::Claim CatalogFacts::claim(std::size_t words) const {
  const std::size_t bytes = words * 8;
  if (bytes > (header_->arena_bytes - kFirstOffset) / 4) return {};
  std::uint64_t state = load(header_->state, std::memory_order_acquire);
  while (true) {
    Claim claim{upper_of(state), lower_of(state)};
    if (claim.offset + bytes > header_->arena_bytes) {
      // Full. 0 is no generation, and the halves alternate even when the number wraps around.
      const bool wraps = claim.generation == UINT32_MAX;
      claim = {wraps ? 2U : claim.generation + 1, kFirstOffset};
    }
    const auto used = static_cast<std::uint32_t>(claim.offset + bytes);
    if (exchange(header_->state, state, pair_of(claim.generation, used))) return claim;
  }
}

bool CatalogFacts::publish(Claim claim, std::span<std::uint64_t> image) const {
  std::uint64_t* slot = slot_at(claim.generation, claim.offset);
  std::uint64_t& head = *head_of(claim.generation, image[3]);
  image[2] = pair_of(claim.generation, lower_of(image[2]));
  std::uint64_t seen = load(head, std::memory_order_acquire);
  while (true) {
    // This process slept while the table moved on: what was claimed may be somebody else's by now.
    if (generation() - claim.generation > 1) return false;
    const std::uint32_t next = upper_of(seen) == claim.generation ? lower_of(seen) : 0;
    image[1] = pair_of(static_cast<std::uint32_t>(image.size()), next);
    image[0] = checksum(image);
    for (std::size_t i = 0; i < image.size(); ++i) store(slot[i], image[i]);
    if (exchange(head, seen, pair_of(claim.generation, claim.offset))) return true;
  }
}

bool CatalogFacts::insert(std::uint64_t epoch, std::string_view database, FactKind kind,
                          std::string_view name, std::span<const SchemaFact> schemas,
                          std::uint32_t now, std::span<const std::string> dependencies,
                          std::string_view versions) const {
  const std::uint64_t base = base_epoch(database);
  if (epoch < base || epoch > this->epoch()) return false;
  if (database.size() > kMaxNameBytes || name.size() > kMaxNameBytes) return false;
  static constexpr SchemaFact kAnySchema{};
  const std::vector<std::uint64_t> key = make_key(base, database, kind, name);
  std::vector<std::uint64_t> indexes;
  for (const std::string& one : dependencies) indexes.push_back(change_places(database, one));
  const std::size_t room = header_->arena_bytes / 8 / 8; // half of the largest slot, in words
  if (indexes.empty() || indexes.size() > std::min(kMaxDependencies, room))
    indexes = {change_places(database, kAnyName)};
  const MergedSchemas merged(schemas);
  for (const bool whole : {true, false}) {
    if (whole && !merged.fits(kMaxSchemas)) continue;
    std::vector<std::uint64_t> image{0, 0, pair_of(0, now)};
    image.insert(image.end(), key.begin(), key.end());
    image.insert(image.end(), {epoch, indexes.size()});
    image.insert(image.end(), indexes.begin(), indexes.end());
    image.push_back(versions.size());
    WordWriter(image).text(versions);
    append_schemas(image, whole ? merged.schemas() : std::span(&kAnySchema, 1));
    const Claim slot = claim(image.size());
    if (slot.offset != 0) return publish(slot, image);
  }
  return false;
}

// Nothing that is read here can be trusted before the checksum has been seen to be right.
bool CatalogFacts::copy_slot(std::uint32_t generation, std::uint32_t offset,
                             std::vector<std::uint64_t>& buffer) const {
  std::uint64_t* slot = slot_at(generation, offset);
  const std::size_t words = upper_of(load(slot[1]));
  if (words <= kPrefixWords || words > (header_->arena_bytes - offset) / 8) return false;
  buffer.resize(words);
  for (std::size_t i = 0; i < words; ++i) buffer[i] = load(slot[i]);
  return upper_of(buffer[1]) == words && upper_of(buffer[2]) == generation &&
         checksum(buffer) == buffer[0];
}

bool CatalogFacts::find_in(std::uint32_t generation, std::span<const std::uint64_t> key,
                           std::vector<std::uint64_t>& buffer) const {
  const std::uint64_t head = load(*head_of(generation, key[0]), std::memory_order_acquire);
  if (upper_of(head) != generation) return false;
  // During a migration every statement finds the same outdated fact, which may list thousands of
  // schemas. Its dependencies come first. They are read unverified, since unknown is never wrong.
  const auto is_large_and_outdated = [&](std::uint32_t at) {
    constexpr std::size_t kLargeWords = 512;
    std::uint64_t* slot = slot_at(generation, at);
    const std::size_t words = upper_of(load(slot[1]));
    if (words < kLargeWords || words > (header_->arena_bytes - at) / 8) return false;
    const std::size_t start = 3 + key.size();
    buffer.resize(2 + std::min<std::uint64_t>(load(slot[start + 1]), words - start - 2));
    for (std::size_t i = 0; i < buffer.size(); ++i) buffer[i] = load(slot[start + i]);
    std::span<const std::uint64_t> value(buffer);
    return !is_current(value);
  };
  std::uint32_t offset = lower_of(head);
  for (int step = 0; step < kMaxSteps; ++step) {
    const bool inside = offset >= kFirstOffset && offset % 8 == 0 &&
                        offset <= header_->arena_bytes - kPrefixWords * 8;
    if (!inside) return false;
    std::uint64_t* slot = slot_at(generation, offset);
    if (load(slot[3]) == key[0] && is_large_and_outdated(offset)) return false;
    if (load(slot[3]) == key[0] && copy_slot(generation, offset, buffer) &&
        buffer.size() > 3 + key.size() && std::equal(key.begin(), key.end(), buffer.begin() + 3)) {
      return true;
    }
    offset = lower_of(load(slot[1]));
  }
  return false;
}

CatalogAnswer CatalogFacts::find(std::string_view database, FactKind kind, std::string_view name,
                                 std::uint32_t now, std::uint32_t max_age,
                                 std::vector<std::uint64_t>& buffer, Origin* origin) const {
  if (origin != nullptr) *origin = {};
  if (database.size() > kMaxNameBytes || name.size() > kMaxNameBytes) return {};
  const std::vector<std::uint64_t> key = make_key(base_epoch(database), database, kind, name);
  const std::uint32_t current = generation();
  const std::uint32_t previous = current - 1;
  if (!find_in(current, key, buffer) && !(previous != 0 && find_in(previous, key, buffer)))
    return {};
  const std::uint32_t learnt = lower_of(buffer[2]);
  const std::uint32_t age = now > learnt ? now - learnt : 0;
  if (max_age != 0 && age > max_age) return {};
  auto value = std::span<const std::uint64_t>(buffer).subspan(3 + key.size());
  if (!is_current(value)) return {};
  const auto versions = take_versions(value);
  auto schemas = versions ? read_schemas(value) : std::nullopt;
  if (!schemas || (schemas->empty() && age > kAbsentSeconds)) return {};
  if (origin != nullptr) *origin = {*versions, learnt};
  return {Known::Yes, std::move(*schemas)};
}

CatalogAnswer SharedCatalog::find(std::string_view database, FactKind kind,
                                  std::string_view name) const {
  return facts_.find(database, kind, name, now_, max_age_, buffer_, &origin_);
}

} // namespace weir::shmem
