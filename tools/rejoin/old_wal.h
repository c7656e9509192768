// Saves the WAL of the local server that a rejoin would remove, and queries the server's archive.
#pragma once

#include "tools/rejoin/local_data.h"

namespace weir::rejoin {

class OldWal {
public:
  OldWal(const Options& options, const LocalServer& server, const LocalData& data,
         const Peer& primary, const Plan& plan);

  // The files that the archive lacks and a restore may need, oldest first. No other server archives
  // them, and neither does this one as a standby.
  const std::vector<fs::path>& unarchived() const { return unarchived_; }
  // Why archive() must keep all of them instead. Empty if it runs archive_command.
  std::string archive_obstacle() const;
  // Whether the files that will certainly be kept have room. Changes nothing.
  Status check(bool keeps_diverged) const;

  // The server must be stopped for these two. What the archive still lacks is kept, in the
  // directory that archive() returns. That is empty if the archive has no gap.
  Result<fs::path> archive() const;
  Status keep_diverged() const;

private:
  Status check_room(const std::vector<fs::path>& files) const;
  Result<fs::path> keep(const std::vector<fs::path>& files, const char* kind) const;

  const Options& options_;
  const LocalServer& server_;
  bool is_related_; // it is known which files the two servers share
  std::vector<fs::path> unarchived_;
  std::vector<fs::path> diverged_;
};

// Whether the server's restore_command delivers this segment.
bool archive_has(const Options& options, const LocalServer& server, const std::string& segment);

} // namespace weir::rejoin
