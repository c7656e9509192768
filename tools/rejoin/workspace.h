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
//
// The user's files inside PostgreSQL's directories wait in "foreign". In a place (data_layout.h)
// they stay, and the two programs get a subdirectory of it, the annex: pg_rewind deletes every file
// that the primary lacks, and pg_basebackup needs an empty directory.
#pragma once

#include "tools/rejoin/data_layout.h"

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
  static fs::path annex(const std::string& name, const fs::path& place);

  void create(const std::string& system_id) const;
  // Moves the data to old_data(), and records its places.
  void stage(const DataLayout& layout) const;
  // Moves old_data() to scratch(), and the contents of its places to their annexes.
  void begin_rewind() const;
  // After begin_rewind(). pgBackRest's restore_command reads the control file in the data
  // directory, so a copy is there between these two calls. A server cannot start from it.
  void lend_control_file() const;
  void take_back_control_file() const;
  // Moves the contents of one of the three directories into the data directory.
  void install(const fs::path& finished) const;
  // After an interruption or a failure, puts complete data back if there is any.
  void recover() const;
  // Deletes the old data and any partial copy, also in their places.
  void discard_data() const;
  void remove() const;

  // The recorded places.
  Settings places() const;
  void set_place(const std::string& name, const fs::path& directory) const;

private:
  int version() const;
  void install_ready() const;
  void restore_foreign() const;

  fs::path data_;
  fs::path root_;
};

} // namespace weir::rejoin
