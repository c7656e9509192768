// The systemd drop-in and timer that run "pgweir rejoin" on a database machine.
// Like std::filesystem, the functions throw filesystem_error.
#pragma once

#include "tools/deploy/file_changes.h"

namespace weir::deploy {

inline constexpr const char* kUnitDirectory = "/etc/systemd/system";

// Runs it with the real user's rights, and returns its output.
Result<std::string> systemctl(std::vector<std::string> arguments);
// Does nothing without systemd.
Status reload_units();

// Runs "pgweir rejoin --before-start". It is a link to the package's file.
struct DropIn {
  fs::path link;
  fs::path target;

  // Refuses if the drop-in could not work in that unit.
  static Result<DropIn> for_unit(const std::string& unit);
  // Needs root.
  void install() const;
};

// Of all units on this machine.
std::vector<fs::path> installed_drop_ins();
// The same as a query for a superuser.
std::string installed_drop_ins_sql();

// The timer that runs "pgweir rejoin --auto": an instance of the package's template, named after
// the data directory. Refuses if it could not work. `server_unit` is empty unless systemd starts
// the server.
Result<std::string> rejoin_timer_for(const std::string& server_unit, const fs::path& directory);
// Of all servers on this machine.
std::vector<std::string> enabled_rejoin_timers();

} // namespace weir::deploy
