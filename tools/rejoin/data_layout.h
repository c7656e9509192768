// Where the files of a data directory are. Nothing here changes them.
#pragma once

#include "tools/rejoin/machine.h"

namespace weir::rejoin {

// A place is a directory whose data cannot be renamed with the rest: the location of a tablespace,
// or a pg_wal that is a symbolic link or a mount point. Its name is the OID or "pg_wal".
Settings places_of(const fs::path& directory);
// Where the data in `directory` refers to the place `name`.
fs::path link_to_place(const fs::path& directory, const std::string& name);
// What belongs to a cluster of that major version in a place.
std::vector<fs::path> place_contents(const std::string& name, const fs::path& place, int version);

struct DataLayout {
  // The user's files inside PostgreSQL's directories, relative to the data directory. Those in
  // places are not listed.
  std::vector<fs::path> foreign;
  // The size of PostgreSQL's files by the name of their place. "" is the data directory.
  std::map<std::string, std::uint64_t> bytes;
  bool has_unlogged_rows = false;
  std::string obstacle; // why the data cannot be moved; empty if it can

  std::uint64_t total_bytes() const;
};

// The server may be running.
DataLayout read_layout(const fs::path& directory, int version);

} // namespace weir::rejoin
