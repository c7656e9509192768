// The systemd drop-in with which a unit of Pgpool-II or PgBouncer runs pgweir. Pure; any bytes.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace weir::deploy {

struct UnitSwitch {
  std::string drop_in;
  std::string program;     // "pgpool" or "pgbouncer"
  std::string original;    // its path or name in the unit
  bool names_file = false; // the start command has -f
};

// `unit` is the output of "systemctl cat". Each command that runs pgpool or pgbouncer gets the
// program of that name in `directory`, and keeps its arguments. Refuses if the start runs neither.
Result<UnitSwitch> switch_unit(std::string_view unit, const std::string& directory);

// Further lines for the drop-in, which keep the console as the tools of that release know it.
// They are not in pgbouncer.ini, because PgBouncer would then refuse to start. `program` is the
// content of the original program, which root must not run if another user can replace it.
std::string release_settings(std::string_view program);

} // namespace weir::deploy
