#include "child/routing/recent_tables.h"

#include <algorithm>

#include "analysis/table_name.h"
#include "common/base/catalog_name.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// Two entries of each database that are not tables. Unknown targets:
constexpr std::string_view kAllTables = "";
// Any write at all:
constexpr std::string_view kSomeTable = "\n";

// Its lowest bit tells kSomeTable apart from other keys.
std::uint64_t key_of(std::string_view database, std::string_view name) {
  constexpr std::uint64_t kHashBits = ~(shmem::PendingWrites::kDatabaseBits | 1U);
  return (shmem::written_key(database_of(database), name) & kHashBits) | database_key(database) |
         (name == kSomeTable ? 1U : 0U);
}

// Of a write to the table of that name in any one schema. Reads of the bare name depend on it.
std::uint64_t some_schema_key(std::string_view database, std::string_view entry) {
  return key_of(database, lb::table_in_schema(lb::bare_name(entry), {}));
}

} // namespace

std::uint64_t database_key(std::string_view database) {
  return shmem::written_key(database_of(database), {}) & shmem::PendingWrites::kDatabaseBits;
}

TableKeys read_keys(std::string_view database, const lb::Resolved& read) {
  TableKeys keys;
  if (read.reads.all()) {
    keys.push_back(key_of(database, kSomeTable));
    return keys;
  }
  for (const std::string& entry : read.reads.names()) {
    keys.push_back(key_of(database, lb::bare_name(entry)));
    keys.push_back(lb::has_schema(entry) ? key_of(database, entry)
                                         : some_schema_key(database, entry));
  }
  if (!keys.empty() || read.uses_user_objects) keys.push_back(key_of(database, kAllTables));
  return keys;
}

TableKeys write_keys(std::string_view database, const lb::TableSet& tables) {
  TableKeys keys;
  if (tables.all()) {
    for (const std::uint64_t key : unknown_write_keys(database)) keys.push_back(key);
    return keys;
  }
  for (const std::string& entry : tables.names()) {
    keys.push_back(key_of(database, entry));
    if (lb::has_schema(entry)) keys.push_back(some_schema_key(database, entry));
  }
  if (!keys.empty()) keys.push_back(key_of(database, kSomeTable));
  return keys;
}

std::array<std::uint64_t, 2> unknown_write_keys(std::string_view database) {
  return {key_of(database, kAllTables), key_of(database, kSomeTable)};
}

RecentTables::RecentTables(const Runtime& runtime, Cluster& cluster)
    : runtime_(runtime), cluster_(cluster),
      table_(shmem::RecentWrites::attach(runtime.context().mapping->recent_writes_region())),
      pending_(runtime.context().mapping->pending_writes()) {}

lb::RecentLimits RecentTables::limits() const {
  const config::Config& config = runtime_.config();
  return {config.track_table_mutation_ttl_factor, config.track_table_mutation_max_staleness,
          config.track_table_mutation_cold_start_duration,
          runtime_.policy().delay_limit().stale_after};
}

std::int64_t RecentTables::ttl(std::int64_t now) const {
  return lb::ttl_of_writes(cluster_.nodes(), cluster_.delays(), limits(), now);
}

void RecentTables::note(std::span<const std::uint64_t> written, std::int64_t now) const {
  constexpr std::int64_t kLeastGap = 1000; // the time to live may grow
  const bool adaptive = runtime_.policy().write_keeps() == lb::WriteKeeps::RecentTables;
  const std::int64_t gap = adaptive ? std::max(ttl(now), kLeastGap) : kLeastGap;
  for (const std::uint64_t key : written) table_.note(key, now, gap);
}

std::int64_t RecentTables::last_write(const TableKeys& read) const {
  std::int64_t last = read.empty() ? 0 : table_.created_at();
  for (const std::uint64_t key : read) last = std::max(last, pending_.revealed_at(key));
  for (const std::uint64_t key : read) last = std::max(last, table_.find(key).last);
  return last;
}

std::int64_t RecentTables::last_possible_write(std::span<const std::uint64_t> read) const {
  std::int64_t last = 0;
  for (const std::uint64_t key : read) last = std::max(last, pending_.pending_until(key));
  for (const std::uint64_t key : read) last = std::max(last, table_.find(key).last);
  return last;
}

bool RecentTables::is_recent(const TableKeys& read) const {
  if (read.empty()) return false;
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  if (now - table_.created_at() < limits().cold_start) return true;
  return std::ranges::any_of(read, [&, ttl = ttl(now)](std::uint64_t key) {
    shmem::RecentWrites::Written written = table_.find(key);
    // max_staleness limits a run of writes to one table. Some table is written all the time.
    if (!is_table_key(key)) written.first = written.last;
    return written.last != 0 && lb::is_recent(written, ttl, limits(), now);
  });
}

} // namespace weir::child
