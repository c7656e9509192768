// Replaces the data of a stopped server by pg_rewind or pg_basebackup, and keeps the old data.
#pragma once

#include "tools/rejoin/local_data.h"
#include "tools/rejoin/primary.h"
#include "tools/rejoin/workspace.h"

namespace weir::rejoin {

class Rebuild {
public:
  // `data` is null if the server has none.
  Rebuild(const Options& options, const LocalServer& server, const LocalData* data,
          DataLayout layout, Primary& primary, Plan plan);

  // Whether run() can succeed, as far as that is foreseeable. Changes nothing.
  Status check() const;
  const fs::path& kept_directory() const { return kept_; }

  // The workspace and the slot must exist. Returns the directory of the finished data, for
  // Workspace::install().
  Result<fs::path> run(const std::string& slot);

private:
  bool can_keep_by_renaming() const;
  fs::path place_of(const std::string& name, const fs::path& otherwise) const;
  Result<std::vector<DiskStep>> backup_steps() const;
  Status check_space() const;
  bool has_wal_to_replay() const;
  void prepare_old_data() const;
  void seal(const fs::path& copy) const;
  Status keep_by_copying();
  void report_kept();
  bool rewind();
  Status base_backup(const std::string& slot);
  Result<fs::path> empty_place(const std::string& name, fs::path place,
                               const std::string& slot) const;

  const Options& options_;
  const LocalServer& server_;
  const LocalData* data_;
  DataLayout layout_; // empty once the old data is gone
  Primary& primary_;
  Plan plan_; // `keep` is cleared once the old data is kept
  Workspace workspace_;
  Settings places_; // of the old data
  fs::path kept_;
};

} // namespace weir::rejoin
