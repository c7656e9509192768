// When any session of any child last wrote the tables of a database: a view of shmem::RecentWrites
// for causal_reads = global and dml_adaptive_global. Its methods do not allocate.
#pragma once

#include <boost/container/small_vector.hpp>

#include "child/runtime/cluster.h"
#include "common/shmem/recent_writes.h"
#include "lb/recent.h"
#include "lb/resolve.h"

namespace weir::child {

// Keys in shmem::RecentWrites.
using TableKeys = boost::container::small_vector<std::uint64_t, 4>;

// A write meets a read if they have a key in common.
TableKeys read_keys(std::string_view database, const lb::Resolved& read);
TableKeys write_keys(std::string_view database, const lb::TableSet& tables);
// Of a write whose targets are unknown.
std::array<std::uint64_t, 2> unknown_write_keys(std::string_view database);

class RecentTables {
public:
  RecentTables(const Runtime& runtime, Cluster& cluster);

  void note(std::span<const std::uint64_t> written, std::int64_t now) const;
  // In all databases.
  void note_everything(std::int64_t now) const { table_.note_everything(now); }
  // When a write last met the read. Writes before pgweir's start are unknown, so the result is
  // never earlier than that, unless the read has no keys.
  std::int64_t last_write(const TableKeys& read) const;
  // dml_adaptive_global keeps the read on the primary.
  bool is_recent(const TableKeys& read) const;

private:
  lb::RecentLimits limits() const;
  std::int64_t ttl(std::int64_t now) const;

  const Runtime& runtime_;
  Cluster& cluster_;
  shmem::RecentWrites table_;
};

} // namespace weir::child
