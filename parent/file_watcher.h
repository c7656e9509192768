// reload_security_files: applies changed certificates, keys, password files and HBA files. It polls
// their paths, because a mounted Secret changes by a swap of a link to its directory. A change
// applies when no file has changed for one tick, so a key and its certificate apply together.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "parent/reloader.h"

namespace weir::parent {

class FileWatcher {
public:
  // Call it about once a second. `generation` grows with each configuration that takes effect.
  void tick(const config::Config& config, std::uint64_t generation, Reloader& reloader);
  // Why a changed file is not in use. Empty if all are.
  const std::string& refusal() const { return refusal_; }

private:
  using Stamp = std::array<std::int64_t, 4>; // inode, size and time of change

  bool update_stamps();
  void apply_changes(Reloader& reloader);

  std::optional<std::uint64_t> generation_;
  std::map<std::string, Stamp> stamps_; // by path
  bool needs_comparison_ = false;
  std::string refusal_;
};

} // namespace weir::parent
