// The systemd drop-in that runs "pgweir rejoin --before-start". It is a link to the package's file.
// Like std::filesystem, the functions throw filesystem_error.
#pragma once

#include "tools/deploy/file_changes.h"

namespace weir::deploy {

inline constexpr const char* kUnitDirectory = "/etc/systemd/system";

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
// Does nothing without systemd.
Status reload_units();

} // namespace weir::deploy
