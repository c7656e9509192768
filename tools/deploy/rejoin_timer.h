// The systemd timer that runs "pgweir rejoin --auto". It is an instance of the package's template,
// named after the data directory.
#pragma once

#include <string>
#include <vector>

#include "tools/deploy/file_changes.h"

namespace weir::deploy {

struct RejoinTimer {
  std::string unit;

  // Refuses if the timer could not work. `server_unit` is empty unless systemd starts the server.
  static Result<RejoinTimer> for_server(const std::string& server_unit, const fs::path& directory);
  // Of all servers on this machine.
  static std::vector<RejoinTimer> enabled();

  // Both take effect at once, and need root.
  Status enable() const;
  Status disable() const;
};

} // namespace weir::deploy
