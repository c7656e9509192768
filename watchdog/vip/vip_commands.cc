#include "watchdog/vip/vip_commands.h"

#include <fmt/format.h>

#include <iterator>
#include <optional>
#include <sstream>
#include <vector>

#include "common/base/address.h"
#include "common/base/text.h"
#include "common/command/placeholders.h"

namespace weir::watchdog {
namespace {

using command::with_path;

constexpr std::string_view kPlace = "$_IP_$";
constexpr std::string_view kLease = "valid_lft 2 preferred_lft 2";
constexpr std::string_view kShellSyntax = "|&;<>()$`\\\"'*?[]#~%!{}\n";
constexpr std::string_view kBlank = " \t";

bool is_program(const std::string& word, std::string_view name) {
  return word == name || word.ends_with(fmt::format("/{}", name));
}

// "[sudo] ip addr add ADDRESS[/N] dev DEVICE ...", with nothing in it that only a shell
// understands.
struct IpCommand {
  std::string program; // with sudo, if that was there
  std::string target;  // ADDRESS/N dev DEVICE
  std::string more;    // label and the like
};

std::optional<IpCommand> read_ip(const std::string& command, const std::string& address,
                                 bool adding) {
  if (command.find_first_of(kShellSyntax) != std::string::npos) return std::nullopt;
  std::istringstream text(command);
  const std::vector<std::string> words(std::istream_iterator<std::string>(text), {});
  std::size_t at = 0;
  IpCommand read;
  if (at < words.size() && is_program(words[at], "sudo")) read.program = words[at++] + " ";
  if (at + 5 >= words.size() || !is_program(words[at], "ip")) return std::nullopt;
  read.program += words[at++];
  if (words[at] != "addr" && words[at] != "address" && words[at] != "a") return std::nullopt;
  const std::string& deed = words[++at];
  if (adding ? deed != "add" && deed != "replace" : deed != "del" && deed != "delete")
    return std::nullopt;
  const std::string& target = words[++at];
  if (target != address && !target.starts_with(address + "/")) return std::nullopt;
  if (words[++at] != "dev") return std::nullopt;
  read.target = target + " dev " + words[++at];
  for (++at; at < words.size(); ++at) {
    if (words[at].ends_with("_lft")) return std::nullopt; // they have thought of it themselves
    read.more += " " + words[at];
  }
  return read;
}

VipCommands lease(const IpCommand& address, const std::string& folder) {
  VipCommands commands;
  commands.leased = true;
  commands.program = address.program.substr(address.program.rfind(' ') + 1);
  commands.device = address.target.substr(address.target.rfind(' ') + 1);
  // A service manager may signal every process. SIGTERM stays, because it reports our death.
  commands.holder = with_path(folder, "trap '' HUP INT QUIT USR1 USR2\nexec " + address.program +
                                          " -force -batch -");
  commands.renewal = fmt::format("addr replace {}{} {}\n", address.target, address.more, kLease);
  commands.goodbye = fmt::format("addr del {}\n", address.target);
  return commands;
}

// The guard outlives this process: the signal that tells of its end does not stop it. Neither does
// a signal to every process of the service, which only interrupts the wait for a renewal.
VipCommands guard(const std::string& up, const std::string& down, const std::string& folder) {
  VipCommands commands;
  const std::string line = fmt::format("trap : HUP INT QUIT TERM USR1 USR2\n{}\ncode=$?\n"
                                       "[ $code != 0 ] || (printf '\\n%s\\n' '{}')\n"
                                       "while [ $code = 0 ]; do\n"
                                       "line=$(timeout 2 head -n 1)\n"
                                       "[ $? -gt 128 ] || [ \"$line\" = held ] || break\n"
                                       "done 2>/dev/null\n"
                                       "{{ {}\n}} >/dev/null 2>&1\nexit $code",
                                       up, kVipIsUp, down.empty() ? ":" : down);
  commands.holder = with_path(folder, line);
  const std::string program = up.substr(0, up.find_first_of(kBlank));
  if (program.starts_with('/') && program.find_first_of(kShellSyntax) == std::string::npos)
    commands.program = program;
  if (!down.empty()) commands.removal = with_path(folder, down);
  commands.renewal = "held\n";
  return commands;
}

std::string announcement(const VipSettings& settings, const std::string& device,
                         std::string_view sudo) {
  if (!settings.arping_cmd.empty())
    return with_path(settings.arping_path,
                     with_replaced(settings.arping_cmd, kPlace, settings.delegate_ip));
  if (device.empty() || settings.delegate_ip.find(':') != std::string::npos) return {};
  // Some heed only requests, some only replies.
  return with_path(
      settings.arping_path,
      fmt::format("{0}arping -q -c 1 -w 1 -U -I {1} {2} && {0}arping -q -c 1 -w 1 -A -I {1} {2}",
                  sudo, device, settings.delegate_ip));
}

} // namespace

Result<VipCommands> vip_commands(const VipSettings& settings, const VipPlace& place) {
  if (!is_ip_literal(settings.delegate_ip)) {
    return invalid_setting(
        fmt::format("delegate_ip is not an IP address: \"{}\"", settings.delegate_ip));
  }
  const std::string up = with_replaced(settings.if_up_cmd, kPlace, settings.delegate_ip);
  const std::string down = with_replaced(settings.if_down_cmd, kPlace, settings.delegate_ip);
  const std::string_view sudo = place.privileged ? "" : "sudo -n ";
  std::string device = place.device;
  VipCommands commands;
  if (settings.if_up_cmd.empty()) {
    if (device.empty()) {
      return invalid_setting(
          fmt::format("no interface of this machine has {} in its network", settings.delegate_ip),
          "Set if_up_cmd and if_down_cmd to commands that name the interface.");
    }
    const bool four = settings.delegate_ip.find(':') == std::string::npos;
    commands = lease({fmt::format("{}ip", sudo),
                      fmt::format("{}/{} dev {}", settings.delegate_ip, four ? 32 : 128, device),
                      four ? "" : " nodad"},
                     settings.if_cmd_path);
  } else if (auto added = read_ip(up, settings.delegate_ip, true);
             added &&
             (settings.if_down_cmd.empty() || read_ip(down, settings.delegate_ip, false))) {
    if (place.privileged && added->program.find(' ') != std::string::npos)
      added->program = added->program.substr(added->program.find(' ') + 1);
    commands = lease(*added, settings.if_cmd_path);
    device = commands.device;
  } else {
    commands = guard(up, down, settings.if_cmd_path);
  }
  commands.announce = announcement(settings, device, sudo);
  return commands;
}

} // namespace weir::watchdog
