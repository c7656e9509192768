#include "tools/deploy/drop_in.h"

#include <unistd.h>

#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

constexpr const char* kDebianDropIn = "postgresql-rejoin.conf";
constexpr const char* kPgdataDropIn = "postgresql-rejoin-pgdata.conf";

} // namespace

Result<DropIn> DropIn::for_unit(const std::string& unit) {
  if (unit.empty() || ::getuid() != 0)
    return rejoin::refusal("--rejoin-at-start needs root, and a server that systemd starts");
  const bool is_debian = unit.starts_with("postgresql@");
  const std::string environment =
      rejoin::run_program(
          {.argv = {"systemctl", "show", "--property=Environment", unit}, .as_root = true})
          .output;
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

Status reload_units() {
  if (!fs::exists("/run/systemd/system")) return {};
  const rejoin::Finished reloaded =
      rejoin::run_program({.argv = {"systemctl", "daemon-reload"}, .as_root = true});
  if (!reloaded.ok)
    return rejoin::failure("systemctl daemon-reload failed: " + reloaded.last_line());
  return {};
}

} // namespace weir::deploy
