// The folder of the managed etcd member (wd_etcd_directory):
//
//   data       etcd's data directory
//   data.old   the data directory that was moved aside last
//   name, url  the member name and peer URL that belong to the data
//   tls        the certificates that etcd reads
//   reserve    in a pair: see DiskReserve
//
// The folder can be removed at any time, so every function that writes creates it again.
#pragma once

#include <string>
#include <utility>

#include "common/base/result.h"
#include "common/etcd/trust.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

class MemberFolder {
public:
  explicit MemberFolder(std::string path) : path_(std::move(path)) {}

  // Creates the folder with mode 0700. Fails if it is a symbolic link or belongs to another user.
  Status prepare() const;

  std::string data_path() const { return path_ + "/data"; }
  std::string tls_path() const { return path_ + "/tls"; }
  // True if there is a write-ahead log, which is how etcd decides that it has run before.
  bool has_data() const;
  // True only if the log's directory is missing. Unlike !has_data(), a read error does not count.
  bool data_was_removed() const;
  // Both are empty if the file is missing.
  std::string name() const;
  std::string url() const;

  // On success the files survive a power cut. They are written only if they differ, because the
  // caller's event loop waits for the disk.
  Status write_identity(const std::string& name, const std::string& url) const;
  // Not synced: they are written again before each start of etcd.
  Status write_certificates(const Credentials& credentials) const;
  // Durably renames data to data.old, replacing an older one. Succeeds if there is no data.
  Status move_data_aside() const;

private:
  std::string path_;
};

} // namespace weir::watchdog
