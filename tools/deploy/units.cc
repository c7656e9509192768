#include "tools/deploy/units.h"

#include <unistd.h>

#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

constexpr const char* kDebianDropIn = "postgresql-rejoin.conf";
constexpr const char* kPgdataDropIn = "postgresql-rejoin-pgdata.conf";
constexpr const char* kTimerTemplate = "pgweir-rejoin@.timer";

} // namespace

Result<std::string> systemctl(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "systemctl");
  const rejoin::Finished done = rejoin::run_program({.argv = arguments, .as_root = true});
  if (done.ok) return done.output;
  return rejoin::failure(fmt::format("systemctl {} failed: {}", arguments.at(1), done.last_line()));
}

Status reload_units() {
  if (fs::exists("/run/systemd/system")) WEIR_TRY(systemctl({"daemon-reload"}));
  return {};
}

Result<DropIn> DropIn::for_unit(const std::string& unit) {
  if (unit.empty() || ::getuid() != 0)
    return rejoin::refusal("--rejoin-at-start needs root, and a server that systemd starts");
  const bool is_debian = unit.starts_with("postgresql@");
  const std::string environment = systemctl({"show", "--property=Environment", unit}).value_or("");
  if (!is_debian && environment.find("PGDATA=") == std::string::npos)
    return rejoin::refusal(
        fmt::format("--rejoin-at-start needs Environment=PGDATA=... in {}", unit));
  const char* name = is_debian ? kDebianDropIn : kPgdataDropIn;
  for (const char* directory : {"/usr/share/pgweir", "/usr/local/share/pgweir"}) {
    const fs::path target = fs::path(directory) / name;
    if (fs::exists(target)) return DropIn{fs::path(kUnitDirectory) / (unit + ".d") / name, target};
  }
  return rejoin::refusal("--rejoin-at-start needs the pgweir package");
}

void DropIn::install() const {
  if (fs::create_directory(link.parent_path()))
    fs::permissions(link.parent_path(), fs::perms{0755});
  if (!fs::exists(fs::symlink_status(link))) fs::create_symlink(target, link);
}

std::vector<fs::path> installed_drop_ins() {
  std::vector<fs::path> found;
  std::error_code unreadable;
  for (const fs::directory_entry& unit : fs::directory_iterator(kUnitDirectory, unreadable)) {
    for (const char* name : {kDebianDropIn, kPgdataDropIn}) {
      if (fs::exists(fs::symlink_status(unit.path() / name, unreadable)))
        found.push_back(unit.path() / name);
    }
  }
  return found;
}

std::string installed_drop_ins_sql() {
  return fmt::format(
      "SELECT path FROM pg_ls_dir('{0}', true, false) unit, unnest(ARRAY['{1}', '{2}']) name, "
      "concat_ws('/', '{0}', unit, name) path "
      "WHERE CASE WHEN unit ~ 'postgres.*[.]service[.]d$' THEN (pg_stat_file(path, true)).size > 0 END",
      kUnitDirectory, kDebianDropIn, kPgdataDropIn);
}

Result<std::string> rejoin_timer_for(const std::string& server_unit, const fs::path& directory) {
  if (server_unit.empty() || ::getuid() != 0)
    return rejoin::refusal("--auto-rejoin needs root, and a server that systemd starts");
  if (!systemctl({"cat", kTimerTemplate}))
    return rejoin::refusal("--auto-rejoin needs the pgweir package");
  const rejoin::Finished name = rejoin::run_program(
      {.argv = {"systemd-escape", "--path", "--template", kTimerTemplate, directory}});
  if (!name.ok) return rejoin::failure("could not name the timer: " + name.last_line());
  return name.last_line();
}

std::vector<std::string> enabled_rejoin_timers() {
  std::vector<std::string> timers;
  for (const fs::path& link :
       rejoin::entries_of(fs::path(kUnitDirectory) / "timers.target.wants")) {
    if (link.filename().string().starts_with("pgweir-rejoin@")) timers.push_back(link.filename());
  }
  return timers;
}

} // namespace weir::deploy
