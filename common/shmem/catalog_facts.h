// Catalogue facts shared by all processes: an insert-only hash table in a shared mapping, without
// locks.
//
// The region holds a header and two halves; a half is an array of bucket heads and an arena of
// slots. One 64-bit word in the header is (generation, bytes used): a slot is claimed by one
// compare-and-swap on it, and when a half is full the same compare-and-swap begins the next
// generation in the other half. Heads carry the generation, so those of older ones count as empty
// and nothing ever has to be cleared. A fact is written completely into its slot and published by
// one compare-and-swap on its bucket head: a writer that dies leaves an unused slot. Slots are
// copied before use and carry a checksum over everything, generation included: a writer that slept
// through two generations and then scribbles over a slot can make a fact unknown, never wrong.
// Readers look in the current and in the previous generation.
//
// Behind the halves lies an array with the epochs of the last changes. A name has two places there,
// and counts as changed only if both have, so that a table with thousands of partitions is not hit
// by unrelated names. A fact lists the names that it depends on, and is valid while none has
// changed since it was requested.
// Its first quarter has two words for each hash of a database: such an epoch, on which all facts of
// the database depend, and a count of its changes.
// The words of CatalogChecks come last.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/shmem/catalog_checks.h"
#include "common/shmem/views/catalog_view.h"

namespace weir::shmem {

class CatalogFacts {
public:
  // The least size of a region.
  static constexpr std::size_t kMinBytes = 16 * 1024;
  // Equal facts of many schemas are stored once, with a list of the schemas. A name that still has
  // more entries than this, or needs more than a quarter of a half, is kept as one of unknown
  // schemas.
  static constexpr std::size_t kMaxSchemas = 512;
  static constexpr std::size_t kMaxNameBytes = 255;
  // That nobody has an object of some name is believed for so many seconds only: it may be made
  // behind pgweir's back, or by a transaction that has not committed yet.
  static constexpr std::uint32_t kAbsentSeconds = 10;

  // Lays the table out in MEMORY (zeroed or not, 8-byte aligned, at least kMinBytes), once, before
  // the first fork.
  static CatalogFacts create(std::span<std::byte> memory);
  // The table that `create` made in MEMORY.
  static CatalogFacts attach(std::span<std::byte> memory);

  // Grows with each bump; 0 is never current. Read it *before* asking the server: an answer that
  // was overtaken by a change of the catalogue is then never found.
  std::uint64_t epoch() const;
  // Makes every fact unknown, those on their way included.
  void bump_epoch() const;
  // The same for the facts of `database` that depend on one of these names, or on all.
  void invalidate(std::string_view database, std::span<const std::string> names) const;
  // The same for all facts of `database`.
  void invalidate_all(std::string_view database) const;
  // Roles or privileges have changed, which no fact describes. Only version() changes.
  void note_shared_change() const;
  // Grows when one of these four calls has affected `database`, later than epoch(). Never 0.
  std::uint64_t version(std::string_view database) const;
  // How many of invalidate() and invalidate_all() have been for `database`.
  std::uint64_t own_changes(std::string_view database) const;
  // The epoch of the last call that affected all facts of `database`.
  std::uint64_t base_epoch(std::string_view database) const;
  // A call has affected this name after `epoch`.
  bool has_changed(std::string_view database, std::string_view name, std::uint64_t epoch) const;
  CatalogChecks checks() const;

  // What a fact was derived from.
  struct Origin {
    std::string_view versions; // as given to insert()
    std::uint32_t learnt = 0;
  };

  // Publishes what is known of NAME as of EPOCH. False if it is too large, or the epoch is
  // over. Of a fact that is too large one SchemaFact with an empty schema name and all
  // flags false is kept, which readers must take as "an object of any schema, nothing known of it".
  // NOW: any monotonic seconds, the same clock as for find(). `dependencies`: the names of
  // all objects that the fact describes, its own included; empty if they could be any.
  // `versions`: any bytes, which find() returns.
  bool insert(std::uint64_t epoch, std::string_view database, FactKind kind, std::string_view name,
              std::span<const SchemaFact> schemas, std::uint32_t now,
              std::span<const std::string> dependencies = {}, std::string_view versions = {}) const;

  // The newest fact that is still valid and not older than MAX_AGE seconds (0: of any age; see also
  // kAbsentSeconds). Copies it to BUFFER, into which the answer's views point.
  CatalogAnswer find(std::string_view database, FactKind kind, std::string_view name,
                     std::uint32_t now, std::uint32_t max_age, std::vector<std::uint64_t>& buffer,
                     Origin* origin = nullptr) const;

  // How often the table was full and began anew (for SHOW and tests).
  std::uint32_t generation() const;

private:
  struct Header;
  struct Claim { // a slot for one fact; offset 0: none
    std::uint32_t generation = 0;
    std::uint32_t offset = 0;
  };
  friend struct CatalogFactsTest;

  explicit CatalogFacts(Header* header) : header_(header) {}

  std::span<std::uint64_t> changes() const;
  // Both indexes of the name in changes(), one in each half of the word.
  std::uint64_t change_places(std::string_view database, std::string_view name) const;
  bool has_changed(std::uint64_t places, std::uint64_t epoch) const;
  std::size_t database_index(std::string_view database) const;
  void record_change(std::span<std::uint64_t* const> words, std::uint64_t& count) const;
  bool is_current(std::span<const std::uint64_t>& value) const;
  std::uint64_t* head_of(std::uint32_t generation, std::uint64_t hash) const;
  std::uint64_t* slot_at(std::uint32_t generation, std::uint32_t offset) const;
  Claim claim(std::size_t words) const;
  bool publish(Claim claim, std::span<std::uint64_t> image) const;
  bool copy_slot(std::uint32_t generation, std::uint32_t offset,
                 std::vector<std::uint64_t>& buffer) const;
  bool find_in(std::uint32_t generation, std::span<const std::uint64_t> key,
               std::vector<std::uint64_t>& buffer) const;

  Header* header_;
};

// The look-up that routing is given: a table, the current time and the age limit.
class SharedCatalog : public CatalogView {
public:
  explicit SharedCatalog(CatalogFacts facts) : facts_(facts) {}
  SharedCatalog(const SharedCatalog&) = delete;
  SharedCatalog& operator=(const SharedCatalog&) = delete;

  // Seconds of the clock that inserts use, and relcache_expire (0: for ever).
  void set_now(std::uint32_t now) { now_ = now; }
  void set_max_age(std::uint32_t seconds) { max_age_ = seconds; }
  std::uint64_t epoch() const { return facts_.epoch(); }
  const CatalogFacts& facts() const { return facts_; }

  CatalogAnswer find(std::string_view database, FactKind kind,
                     std::string_view name) const override;
  // Of the fact that the last find() returned. Lives as long as that.
  const CatalogFacts::Origin& origin() const { return origin_; }

private:
  CatalogFacts facts_;
  std::uint32_t now_ = 0;
  std::uint32_t max_age_ = 0;
  mutable std::vector<std::uint64_t> buffer_;
  mutable CatalogFacts::Origin origin_;
};

} // namespace weir::shmem
