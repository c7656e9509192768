#include "tools/deploy/unit_switch.h"

#include <algorithm>
#include <map>
#include <vector>

#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

using Directives = std::map<std::string, std::vector<std::string>>;

// As in systemd, an empty value discards the earlier ones.
Directives directives_of(std::string_view unit) {
  Directives directives;
  std::string whole;
  for (const std::string_view raw : text_lines(unit)) {
    const std::string_view line = trim_spaces(raw);
    if (line.starts_with('#') || line.starts_with(';')) continue;
    whole += line;
    if (whole.ends_with('\\')) {
      whole.back() = ' ';
      continue;
    }
    std::string_view value = whole;
    std::vector<std::string>& values = directives[std::string(trim_spaces(take_until(value, '=')))];
    value = trim_spaces(value);
    value.empty() ? values.clear() : values.push_back(std::string(value));
    whole.clear();
  }
  return directives;
}

std::string name_of(const std::string& path) {
  return path.substr(path.rfind('/') + 1);
}

// Returns the program's former path, or nothing if the command runs another one.
std::string replace_program(std::string& command, const std::string& directory) {
  const std::size_t begin = std::min(command.find_first_not_of("@-:+!"), command.size());
  std::string path = command.substr(begin, command.find_first_of(" \t", begin) - begin);
  const std::string name = name_of(path);
  if (name != "pgpool" && name != "pgbouncer") return {};
  command.replace(begin, path.size(), directory + '/' + name);
  return path;
}

} // namespace

Result<UnitSwitch> switch_unit(std::string_view unit, const std::string& directory) {
  Directives directives = directives_of(unit);
  UnitSwitch result;
  result.drop_in =
      "# Written by \"pgweir take-over\". It replaces these commands of the unit and of\n"
      "# its other drop-ins. \"pgweir take-over --undo\" removes it.\n[Service]\n";
  for (const std::string key : {"ExecStart", "ExecReload", "ExecStop"}) {
    std::string lines = key + "=\n";
    bool has_changed = false;
    for (std::string& command : directives[key]) {
      const std::string path = replace_program(command, directory);
      lines += fmt::format("{}={}\n", key, command);
      has_changed = has_changed || !path.empty();
      if (path.empty() || key != "ExecStart") continue;
      result.program = name_of(path);
      result.original = path;
      result.names_file = command.find(" -f") != std::string::npos ||
                          command.find(" --config-file") != std::string::npos;
    }
    if (has_changed) result.drop_in += lines;
  }
  if (result.program.empty())
    return rejoin::refusal(
        "the unit's ExecStart does not run pgpool or pgbouncer itself",
        fmt::format("Let its script run the program of that name in {}.", directory));
  // Otherwise a stop would also signal etcd and a running failover command.
  if (directives["KillMode"].empty()) result.drop_in += "KillMode=mixed\n";
  return result;
}

std::string release_settings(std::string_view program) {
  constexpr std::string_view kRelease = "PgBouncer 1.";
  constexpr int kFirstWithNewName = 24;
  const std::size_t at = program.find(kRelease);
  if (at == std::string_view::npos) return {};
  std::string_view rest = program.substr(at + kRelease.size());
  const auto minor = parse_number<int>(take_until(rest, '.'));
  return minor && *minor < kFirstWithNewName
             ? "Environment=PGWEIR_SHOW_RESERVE_POOL_AS=reserve_pool\n"
             : "";
}

} // namespace weir::deploy
