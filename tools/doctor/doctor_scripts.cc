#include "tools/doctor/doctor_scripts.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "common/base/text.h"
#include "common/base/user_name.h"
#include "tools/doctor/doctor_machine.h"

namespace weir::tools {
namespace {

struct ConfiguredCommand {
  const char* name;
  std::string config::Config::*line;
  bool changes_primary; // a failover needs it
  bool needs_watchdog;
};

using config::Config;
constexpr ConfiguredCommand kCommands[] = {
    {"failover_command", &Config::failover_command, true, false},
    {"primary_failover_command", &Config::primary_failover_command, true, false},
    {"follow_primary_command", &Config::follow_primary_command, true, false},
    {"standby_failover_command", &Config::standby_failover_command, false, false},
    {"failback_command", &Config::failback_command, false, false},
    {"wd_escalation_command", &Config::wd_escalation_command, false, true},
    {"wd_de_escalation_command", &Config::wd_de_escalation_command, false, true},
    {"wd_fence_command", &Config::wd_fence_command, true, true}};

// Empty if only a shell could tell: a bare name may be a builtin, and other words need expansion.
std::string first_program(std::string_view line) {
  line = skip_spaces(line);
  const std::string_view word = line.substr(0, line.find_first_of(" \t;|&<>"));
  const bool is_plain_path =
      word.starts_with('/') && word.find_first_of("$%'\"`\\*?[{") == std::string_view::npos;
  return is_plain_path || word == "sudo" ? std::string(word) : std::string();
}

void check_command(const Config& config, const ConfiguredCommand& command, DoctorReport& report) {
  const std::string program = first_program(config.*command.line);
  if (program.empty()) return;
  const bool is_restricted = program == "sudo" || program.ends_with("/sudo") ||
                             program.starts_with("/home/") || program.starts_with("/root/");
  if (is_restricted && is_for_own_unit(config))
    return DoctorReport::warn(
        fmt::format("{}: pgweir.service does not allow {}", command.name, program),
        "keep scripts outside /home and do without sudo, or relax the unit with a drop-in");
  const std::string user = user_name(::geteuid());
  if (has_program(program))
    return DoctorReport::ok(fmt::format("{}: {} can run {}", command.name, user, program));
  const std::string subject =
      fmt::format("{}: {} cannot run {}: {}", command.name, user, program, std::strerror(errno));
  const char* const fix = "install it, correct its path, or make it executable for that user";
  command.changes_primary ? report.problem(subject, fix) : DoctorReport::warn(subject, fix);
}

} // namespace

void check_scripts(const config::Config& config, DoctorReport& report) {
  for (const ConfiguredCommand& command : kCommands) {
    if (config.use_watchdog || !command.needs_watchdog) check_command(config, command, report);
  }
}

} // namespace weir::tools
