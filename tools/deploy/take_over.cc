// "pgweir take-over UNIT": adds or removes one drop-in. It restarts nothing, because the members of
// a watchdog must all stop before the first one starts.
#include <unistd.h>

#include "common/base/io/files.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/unit_switch.h"
#include "tools/deploy/units.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

bool is_unit_name(const std::string& name) {
  return !name.empty() && name.front() != '-' && std::ranges::all_of(name, [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view(":-_.@\\").find(c) != std::string_view::npos;
  });
}

// Under these names pgweir has the programs' command lines, and tools such as killall find it.
fs::path aliases_directory() {
  return fs::read_symlink("/proc/self/exe").parent_path().parent_path() / "lib/pgweir/sbin";
}

Status add_drop_in(const std::string& unit, const fs::path& file) {
  if (fs::exists(file))
    return rejoin::refusal(fmt::format("{} exists already", file.string()),
                           "To write it again, first remove it with --undo.");
  const auto shown = systemctl({"cat", unit});
  if (!shown) return fail(shown.error());
  const fs::path directory = aliases_directory();
  Result<UnitSwitch> planned = switch_unit(*shown, directory);
  if (!planned) return fail(planned.error());
  if (!fs::exists(directory / planned->program))
    return rejoin::refusal(fmt::format("{} is missing", (directory / planned->program).string()),
                           "Install the pgweir package or tarball.");
  const fs::path own_file = fs::path(kPackageDirectory) / "pgweir.conf";
  if (planned->program == "pgpool" && !planned->names_file && fs::exists(own_file))
    return rejoin::refusal(
        fmt::format("pgweir would read {} instead of pgpool.conf", own_file.string()),
        "Rename that file, or add -f to the unit's ExecStart.");
  planned->drop_in += release_settings(read_text(planned->original));
  if (fs::create_directory(file.parent_path()))
    fs::permissions(file.parent_path(), fs::perms{0755});
  FileChange(file, planned->drop_in, fs::perms{0644}).apply();
  rejoin::say("Wrote {}:\n\n{}", file.string(), planned->drop_in);
  return {};
}

Status remove_drop_in(const fs::path& file) {
  if (!fs::remove(file)) return rejoin::refusal(fmt::format("{} does not exist", file.string()));
  if (fs::is_empty(file.parent_path())) fs::remove(file.parent_path());
  rejoin::say("Removed {}.", file.string());
  return {};
}

} // namespace

Status take_over(const Options& options) {
  if (!is_unit_name(options.target)) return rejoin::refusal("that is not the name of a unit");
  if (::geteuid() != 0) return rejoin::refusal("changing a unit needs root", "Use sudo.");
  const std::string unit =
      options.target + (options.target.ends_with(".service") ? "" : ".service");
  // The drop-in with the last name wins.
  const fs::path file = fs::path(kUnitDirectory) / (unit + ".d") / "zz-pgweir.conf";
  WEIR_TRY(options.undo ? remove_drop_in(file) : add_drop_in(unit, file));
  WEIR_TRY(reload_units());
  rejoin::say("This takes effect with: sudo systemctl restart {}", options.target);
  if (unit.find("pgbouncer") == std::string::npos)
    rejoin::say("With a watchdog, stop the unit on all members before you start it on the first.");
  return {};
}

} // namespace weir::deploy
