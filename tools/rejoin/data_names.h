// Which names in a data directory are PostgreSQL's. Rejoin deletes nothing else. Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace weir::rejoin {

// What rejoin replaces, in PostgreSQL 13 to 18. pg_stat_tmp is not listed: it has no data, and is
// often a mount point.
inline constexpr std::array<std::string_view, 18> kDataEntries{
    "global",       "backup_label", "base",        "pg_commit_ts", "pg_dynshmem", "pg_logical",
    "pg_multixact", "pg_notify",    "pg_replslot", "pg_serial",    "pg_stat",     "pg_snapshots",
    "pg_subtrans",  "pg_tblspc",    "pg_twophase", "pg_wal",       "pg_xact",     "tablespace_map"};

// Whether PostgreSQL creates `path`, which is relative to the data directory and begins with one of
// kDataEntries.
bool is_postgres_path(const std::string& path);

// Whether `name`, in the location of a tablespace, is the directory of that major version. Version
// 0 matches any.
bool is_tablespace_directory(const std::string& name, int version);

} // namespace weir::rejoin
