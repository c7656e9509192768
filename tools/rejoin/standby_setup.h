// Turns the local server into a standby of a chosen primary, and waits until it streams.
#pragma once

#include <set>

#include "tools/rejoin/rebuild.h"

namespace weir::rejoin {

class StandbySetup {
public:
  StandbySetup(const Options& options, const LocalServer& server, Primary& primary);

  // Prints what convert() would do, and fails if that would foreseeably fail. Changes nothing.
  Status check();
  // After check(). Stops the server, and leaves it as a stopped standby. After a failure or a kill,
  // the directory holds a standby, or nothing that PostgreSQL can start.
  Status convert();
  // After convert() and the server's start.
  Status await_streaming();
  // After convert(). Fails if that has left a gap in the WAL archive.
  Status check_archive() const;

private:
  void read_data();
  bool loses_unlogged_rows() const;
  Plan make_plan() const;
  Status choose_names(bool must_be_free);
  void print_plan(const Plan& plan) const;
  Status check_old_wal(const Plan& plan) const;
  Rebuild rebuild(const Plan& plan) const;
  Status replace_data(const Plan& plan);
  Status carry_out(const Plan& plan);
  Status carry_out_with_slot();
  void configure(const fs::path& directory) const;
  void adjust_settings() const;
  void say_once(const std::string& line) const;

  const Options& options_;
  const LocalServer& server_;
  Primary& primary_;
  Workspace workspace_;
  std::optional<LocalData> data_;
  DataLayout layout_;
  std::string slot_;
  std::string name_;
  fs::path unarchived_; // see OldWal::archive()
  // The plan is made again after the server has stopped, and only its changes are printed.
  mutable std::set<std::string> printed_;
};

} // namespace weir::rejoin
