// What rejoin needs from the primary that it has chosen.
#pragma once

#include "tools/rejoin/peers.h"

namespace weir::rejoin {

class Primary {
public:
  Primary(const Settings& login, Peer peer);

  // Connects if necessary, checks that the server is still the same primary, and updates peer().
  Status refresh();
  const Peer& peer() const { return peer_; }
  std::string name() const { return peer_.address.text(); }
  int version() const;
  // Empty if it cannot be read.
  std::string setting(const char* name) const;

  // For the standby's primary_conninfo, still with the password.
  Settings standby_conninfo(const std::string& application_name) const;
  // A client program with `option` and the connection string added. The password goes into the
  // program's environment.
  Program client(std::vector<std::string> argv, const char* option) const;

  bool has_wal_from(std::uint64_t lsn, std::uint64_t segment_size) const;
  // From one segment. Shorter if the server does not send all of it. Needs no refresh().
  std::string read_wal(std::uint64_t lsn, std::size_t size) const;
  // Why pg_rewind cannot use this server. Empty if it can.
  std::string rewind_obstacle() const;
  // Before version 16, pg_rewind sees a promotion only after the next checkpoint.
  Status checkpoint_after_promotion() const;
  // Writes a WAL record, which the primary flushes and streams with all that precede it.
  Status advance_wal() const;
  // The size of a tablespace by its OID, or of the default one for "". Nothing if this role cannot
  // find it out.
  std::optional<std::uint64_t> tablespace_size(const std::string& oid) const;
  // Of the databases that this role may connect to.
  std::uint64_t visible_size() const;
  // Whether `count` WAL senders are free, once the standby `name` has stopped.
  Status check_senders(int count, const std::string& name) const;
  // The locations of the tablespaces outside the data directory, by OID.
  Result<Settings> tablespaces() const;
  // The names of the primary itself and of its connected standbys.
  std::vector<std::string> names_in_use() const;

  struct Slot {
    std::string sender; // process ID; empty if the slot is not in use
    std::uint64_t restart_lsn = 0;
    bool exists = false;
  };
  Slot slot(const std::string& name) const;
  // Whether ensure_slot() can succeed. Changes nothing.
  Status check_slot(const std::string& name) const;
  Status drop_slot(const std::string& name) const;
  // Creates the slot, or replaces one that retains no WAL.
  Status ensure_slot(const std::string& name) const;

private:
  Settings login_; // at the primary's address
  Peer peer_;
  std::unique_ptr<SetupConnection> server_;
};

} // namespace weir::rejoin
