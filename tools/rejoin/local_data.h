// What the control file and the WAL of a data directory show. Nothing here changes the directory.
#pragma once

#include "tools/rejoin/primary.h"
#include "tools/rejoin/unattended.h"

namespace weir::rejoin {

// Of a data directory.
std::vector<std::string> logical_slots_in(const fs::path& directory);

class LocalData {
public:
  explicit LocalData(const LocalServer& server);

  // False if the control file or the timeline history is damaged. Nothing else is known then.
  bool readable() const { return !control_.empty(); }
  std::string system_id() const { return value_of(control_, "Database system identifier"); }
  const History& history() const { return history_; }
  // Whether the server last ran as a primary, whatever standby.signal says now.
  bool ran_as_primary() const;
  bool shut_down_cleanly() const { return state() == "shut down"; }
  std::uint64_t checkpoint() const { return position("Latest checkpoint location"); }
  // Why pg_rewind cannot work on this data. Empty if it may.
  std::string rewind_obstacle() const;
  // A postgresql.conf with which this data can be recovered, and which opens no TCP port.
  std::string private_configuration() const;
  std::uint64_t segment_size() const;
  std::vector<std::string> logical_slots() const { return logical_slots_in(server_.directory()); }
  // The timeline in pgweir's mark of a chosen primary, or 0.
  std::uint64_t chosen_up_to() const;

  struct Comparison {
    Divergence divergence = Divergence::Unrelated;
    std::uint64_t needed_from = 0; // the primary must still have its WAL from here on
    bool is_verified = false;      // both servers still have their last common WAL, and it is equal
  };
  // A backup that is started without recovery stays on its timeline, so equal timeline histories
  // do not prove equal WAL. This also compares the last WAL that the two should have in common.
  Comparison compare_with(const Primary& primary) const;
  LocalState::Kind kind() const;

private:
  struct Scan {
    std::optional<std::uint64_t> last_record;
    bool has_commit = false;
    bool failed = false; // there may be records that could not be read
  };
  enum class Until { Commit, End };
  Scan scan_wal(std::uint64_t from, Until until) const;
  Comparison compare_timelines(const Peer& primary) const;
  // Whether the two have the same WAL just before `end`. Nothing if either lacks it.
  std::optional<bool> has_same_wal(const Primary& primary, std::uint64_t end) const;
  bool wal_reaches(std::uint64_t lsn) const;
  bool began_as_writable_backup() const;
  std::string state() const { return value_of(control_, "Database cluster state"); }
  std::uint64_t position(const char* label) const;

  const LocalServer& server_;
  Settings control_;
  History history_ = History(1);
  bool has_backup_label_;
};

} // namespace weir::rejoin
