#include "tools/doctor/doctor_scripts.h"
#include "tools/doctor/doctor_advice.h"

#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>

#include "common/base/text.h"
#include "common/base/user_name.h"
#include "tools/doctor/doctor_machine.h"
#include "tools/doctor/script_needs.h"

namespace weir::tools {
namespace {

struct ConfiguredCommand {
  const char* name;
  std::string config::Config::*line;
  bool changes_primary; // a failover needs it
  bool reaches_members; // rather than nodes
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

std::string beginning_of(const std::string& file) {
  constexpr std::size_t kMaxBytes = 1U << 16U;
  std::error_code unreadable;
  if (!std::filesystem::is_regular_file(file, unreadable)) return {};
  std::ifstream in(file, std::ios::binary);
  std::string text(kMaxBytes, '\0');
  in.read(text.data(), std::ssize(text));
  text.resize(static_cast<std::size_t>(in.gcount()));
  return text;
}

class ScriptCheck {
public:
  ScriptCheck(const Config& config, const ConfiguredCommand& command, bool before_takeover,
              DoctorReport& report)
      : config_(config), command_(command), before_takeover_(before_takeover), report_(report) {}

  void run() {
    const ScriptNeeds needs = script_needs(config_.*command_.line, home_);
    for (const std::string& program : needs.programs) {
      if (check_program(program, true) && program.starts_with('/')) check_script(program);
    }
    check_access(needs);
    if (is_sound_)
      DoctorReport::ok(
          fmt::format("{}: {} can run the programs that doctor finds in it", command_.name, user_));
    print_ssh_tests();
  }

private:
  void fault(bool is_certain, const std::string& text, const std::string& fix) {
    is_sound_ = false;
    const std::string subject = fmt::format("{}: {}", command_.name, text);
    if (is_certain && command_.changes_primary) return report_.problem(subject, fix);
    DoctorReport::warn(subject, fix);
  }

  bool check_program(const std::string& program, bool is_certain) {
    const bool is_restricted = program == "sudo" || program.ends_with("/sudo") ||
                               program.starts_with("/home/") || program.starts_with("/root/");
    if (is_restricted && is_for_own_unit(config_))
      fault(false, fmt::format("pgweir.service does not allow {}", program),
            "keep scripts outside /home and do without sudo, or relax the unit with a drop-in");
    if (has_program(program)) return true;
    fault(is_certain, fmt::format("{} cannot run {}: {}", user_, program, std::strerror(errno)),
          "install it, correct its path, or make it executable for that user");
    return false;
  }

  void check_script(const std::string& file) {
    const std::string text = beginning_of(file);
    const bool names_interpreter = text.starts_with("#!");
    const std::string first_line = text.substr(0, text.find('\n'));
    if (names_interpreter) {
      std::string_view rest = skip_spaces(std::string_view(first_line).substr(2));
      check_program(std::string(take_until(rest, ' ')), true);
    }
    const bool is_shell = names_interpreter ? first_line.find("sh") != std::string::npos
                                            : text.find('\0') == std::string::npos;
    if (!is_shell) return;
    const ScriptNeeds needs = script_needs(text, home_);
    for (const std::string& program : needs.programs) check_program(program, before_takeover_);
    check_access(needs);
  }

  void check_access(const ScriptNeeds& needs) {
    // root is seldom the service's user, and has another home.
    const bool is_service_user = ::geteuid() != 0 || before_takeover_;
    for (const SshCall& call : needs.ssh) {
      std::set<std::string>& programs = ssh_tests_[{ssh_prefix(call), call.host}];
      programs.insert(call.programs.begin(), call.programs.end());
      const bool is_new = !call.key_file.empty() && keys_.insert(call.key_file).second;
      if (is_new && ::access(call.key_file.c_str(), R_OK) != 0)
        fault(is_service_user,
              fmt::format("{} cannot read the ssh key {}: {}", user_, call.key_file,
                          std::strerror(errno)),
              "run pgweir as the user that owns the key, or give this user a key there");
    }
    const bool uses_pcp = std::ranges::any_of(needs.programs, [](const std::string& program) {
      return std::filesystem::path(program).filename().string().starts_with("pcp_");
    });
    const char* named = std::getenv("PCPPASSFILE");
    const std::string passwords = named != nullptr ? named : home_ + "/.pcppass";
    if (uses_pcp && ::access(passwords.c_str(), R_OK) != 0)
      fault(false, fmt::format("it runs a pcp_* program, but {} cannot read {}", user_, passwords),
            "create that file with mode 0600, unless the script sets PCPPASSFILE");
  }

  // Up to the host.
  std::string ssh_prefix(const SshCall& call) const {
    std::string line = fmt::format("sudo -u {} ssh -n -o BatchMode=yes ", shell_word(user_));
    for (const std::string& option : call.options) line += shell_word(option) + ' ';
    if (!call.key_file.empty()) line += "-i " + shell_word(call.key_file) + ' ';
    return call.user.empty() ? line : line + shell_word(call.user) + '@';
  }

  std::set<std::string> possible_hosts() const {
    std::set<std::string> hosts;
    if (command_.reaches_members) {
      for (const config::PgweirConfig& member : config_.pgweirs) hosts.insert(member.hostname);
      return hosts;
    }
    for (const config::BackendConfig& node : config_.backends) {
      if (node.is_configured() && !node.hostname.starts_with('/')) hosts.insert(node.hostname);
    }
    return hosts;
  }

  void print_ssh_tests() {
    std::vector<std::string> lines;
    for (const auto& [target, programs] : ssh_tests_) {
      std::string remote = programs.empty() ? "true" : "ls";
      for (const std::string& program : programs) remote += ' ' + shell_word(shell_word(program));
      const auto& [prefix, named] = target;
      for (const std::string& host : named.empty() ? possible_hosts() : std::set{named})
        lines.push_back(fmt::format("{}{} {}", prefix, shell_word(host), remote));
    }
    if (!lines.empty())
      report_.untested(fmt::format("{}: its ssh access, and its programs there", command_.name),
                       lines);
  }

  static std::string own_home() {
    const passwd* entry = ::getpwuid(::geteuid());
    return entry != nullptr ? entry->pw_dir : "/";
  }

  const Config& config_;
  const ConfiguredCommand& command_;
  const bool before_takeover_;
  DoctorReport& report_;
  const std::string user_ = user_name(::geteuid());
  const std::string home_ = own_home();
  std::set<std::string> keys_;
  // The programs on the other machine, by ssh_prefix() and SshCall::host.
  std::map<std::pair<std::string, std::string>, std::set<std::string>> ssh_tests_;
  bool is_sound_ = true;
};

} // namespace

void check_scripts(const config::Config& config, bool before_takeover, DoctorReport& report) {
  for (const ConfiguredCommand& command : kCommands) {
    const bool can_run = config.use_watchdog || !command.reaches_members;
    if (can_run && !(config.*command.line).empty())
      ScriptCheck(config, command, before_takeover, report).run();
  }
}

} // namespace weir::tools
