// The subdirectory pgweir_rejoin of the data directory, in which the data is rewound or replaced.
//
// Only PostgreSQL's own data moves there and back. Configuration files, certificates and logs stay
// in place. The directory "global" leaves first and returns last, so PostgreSQL cannot start on
// incomplete data. The name of the subdirectory that holds the data is the only record of progress:
//
//   moving -> old -> scratch -> ready      pg_rewind changes scratch
//                        new -> ready      pg_basebackup writes new
//
// "moving" and "old" hold the intact old data, and "ready" holds data that may be installed.
#pragma once

#include "cli/rejoin/machine.h"

namespace weir::rejoin {

class Workspace {
public:
  explicit Workspace(const fs::path& data_directory);

  bool exists() const { return fs::exists(root_); }
  // Whether the data directory has nothing but this workspace and lost+found.
  bool directory_is_empty() const;
  // Whether the data directory has PostgreSQL's data, damaged or not.
  bool directory_has_data() const;
  // Of the cluster that the interrupted run was joining. Empty if unknown.
  std::string system_id() const { return read_text(root_ / "system_id"); }

  fs::path old_data() const { return root_ / "old"; }
  fs::path scratch() const { return root_ / "scratch"; }
  fs::path new_data() const { return root_ / "new"; }

  void create(const std::string& system_id) const;
  // Moves the data to old_data(), and records its places.
  void stage() const;
  // Moves the contents of scratch() or new_data() into the data directory.
  void install(const fs::path& finished) const;
  // After an interruption or a failure, puts complete data back if there is any.
  void recover() const;
  // Deletes the old data and any partial copy, also in their places.
  void discard_data() const;
  void remove() const;

  // The directories outside the data directory, by tablespace OID or "pg_wal".
  Settings places() const;
  void set_place(const std::string& name, const fs::path& directory) const;

private:
  void install_ready() const;

  fs::path data_;
  fs::path root_;
};

// The symbolic links of the data in `directory`, named as in Workspace::places().
Settings places_of(const fs::path& directory);
// What belongs to a cluster in the directory of a tablespace. `version` is the text of PG_VERSION.
std::vector<fs::path> tablespace_contents(const fs::path& place, const std::string& version);

} // namespace weir::rejoin
