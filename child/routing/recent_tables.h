// When any session of any child last wrote the tables of a database: a view of shmem::RecentWrites
// for causal_reads = global and dml_adaptive_global. Its methods do not allocate.
#pragma once

#include <boost/container/small_vector.hpp>

#include "analysis/resolve.h"
#include "child/servers/cluster.h"
#include "common/shmem/pending_writes.h"
#include "common/shmem/views/recent_writes.h"
#include "lb/recent.h"

namespace weir::child {

// Keys in shmem::RecentWrites.
using TableKeys = boost::container::small_vector<std::uint64_t, 4>;

// A write meets a read if they have a key in common.
TableKeys read_keys(std::string_view database, const lb::Resolved& read);
TableKeys write_keys(std::string_view database, const lb::TableSet& tables);
// Of a write whose targets are unknown.
std::array<std::uint64_t, 2> unknown_write_keys(std::string_view database);
// Has the bits that all keys of the database have in common: see shmem::PendingWrites.
std::uint64_t database_key(std::string_view database);
// False for the key that every write of a database has.
inline bool is_table_key(std::uint64_t key) {
  return (key & 1U) == 0;
}

class RecentTables {
public:
  RecentTables(const Runtime& runtime, Cluster& cluster);

  void note(std::span<const std::uint64_t> written, std::int64_t now) const;
  // In all databases.
  void note_everything(std::int64_t now) const { table_.note_everything(now); }
  void note_known_write(std::int64_t now) const { table_.note_known_write(now); }
  // When a write last met the read. A write whose outcome has not been read counts from the last
  // time at which a client could have learned of it. Writes before pgweir's start are unknown, so
  // the result is never earlier than that, unless the read has no keys.
  std::int64_t last_write(const TableKeys& read) const;
  // For the query cache, which must not miss a write even before any client knows of it: the time
  // until which a write may have met the read. That can be in the future, and is 0 if there has
  // been none since pgweir started.
  std::int64_t last_possible_write(std::span<const std::uint64_t> read) const;
  std::int64_t last_note(std::uint64_t key) const { return table_.find(key).last; }
  std::int64_t started_at() const { return table_.created_at(); }
  // dml_adaptive_global keeps the read on the primary.
  bool is_recent(const TableKeys& read) const;

private:
  lb::RecentLimits limits() const;
  std::int64_t ttl(std::int64_t now) const;

  const Runtime& runtime_;
  Cluster& cluster_;
  shmem::RecentWrites table_;
  shmem::PendingWrites pending_;
};

} // namespace weir::child
