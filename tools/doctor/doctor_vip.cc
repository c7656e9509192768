#include "tools/doctor/doctor_vip.h"

#include <unistd.h>

#include "common/base/io/inet_address.h"
#include "common/base/text.h"
#include "common/base/user_name.h"
#include "common/command/command.h"
#include "watchdog/settings.h"

namespace weir::tools {
namespace {

// Empty if it succeeds.
std::string failure_of(const std::string& line) {
  const command::Outcome outcome =
      command::run_and_wait({.line = line, .limit = std::chrono::seconds(10)});
  if (outcome.ok()) return {};
  return outcome.output.empty() ? "it " + outcome.problem
                                : outcome.output.substr(0, outcome.output.find('\n'));
}

// Runs the program that would hold the address, with a request that changes nothing but needs the
// same privilege.
void check_lease(const watchdog::VipCommands& commands, DoctorReport& report) {
  const std::string user = user_name(::geteuid());
  const std::string failure = failure_of(fmt::format(
      "echo 'link set dev lo' | {{ {}\n}}", with_replaced(commands.holder, "sudo ", "sudo -n ")));
  if (failure.empty()) return DoctorReport::ok(user + " may add and remove the virtual IP");
  report.problem(
      fmt::format("{} may not run \"{} -force -batch -\", which holds the virtual IP: {}", user,
                  commands.program, failure),
      fmt::format("allow that program in sudoers with any arguments: {} ALL=NOPASSWD: /sbin/ip. "
                  "If sudoers must name exact commands, write sudo -n in if_up_cmd. pgweir then "
                  "runs it as it is, but the address does not expire if the machine freezes",
                  user));
}

// sudo can tell whether it would allow a simple command.
void check_command(const char* name, const std::string& line, DoctorReport& report) {
  std::string_view rest = trim_spaces(line);
  const bool uses_sudo = take_until(rest, ' ').ends_with("sudo");
  const bool is_simple = rest.find_first_of("|&;<>()$`\n") == std::string_view::npos;
  if (!uses_sudo || !is_simple)
    return DoctorReport::warn(
        fmt::format("{} was not tested, because doctor would have to run it", name),
        "after the start, test it with: sudo pgweir console HANDOVER");
  const std::string user = user_name(::geteuid());
  if (rest.starts_with("-n ")) take_until(rest, ' ');
  report.check(failure_of(fmt::format("sudo -n -l {}", rest)).empty(),
               fmt::format("{}: permission for {} in sudoers", name, user),
               fmt::format("install the program, and add: {} ALL=NOPASSWD: {}", user, rest));
}

} // namespace

void check_vip_privileges(const config::Config& config, DoctorReport& report) {
  const watchdog::VipSettings settings = watchdog::vip_settings(config);
  const auto commands =
      watchdog::vip_commands(settings, {interface_for(config.delegate_ip), may_set_addresses()});
  if (!commands) return; // check_machine() has reported why
  const auto check = [&](const char* name, const std::string& line) {
    if (!line.empty())
      check_command(name, with_replaced(line, "$_IP_$", config.delegate_ip), report);
  };
  if (commands->leased) {
    check_lease(*commands, report);
  } else {
    check("if_up_cmd", settings.if_up_cmd);
    check("if_down_cmd", settings.if_down_cmd);
  }
  check("arping_cmd", settings.arping_cmd);
}

} // namespace weir::tools
