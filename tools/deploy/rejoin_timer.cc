#include "tools/deploy/rejoin_timer.h"

#include <unistd.h>

#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

constexpr const char* kTimerTemplate = "pgweir-rejoin@.timer";
constexpr const char* kEnabledTimers = "/etc/systemd/system/timers.target.wants";

Status switch_timer(const char* verb, const std::string& unit) {
  const rejoin::Finished done =
      rejoin::run_program({.argv = {"systemctl", verb, "--now", "--", unit}, .as_root = true});
  if (done.ok) return {};
  return rejoin::failure(fmt::format("systemctl {} {} failed: {}", verb, unit, done.last_line()));
}

} // namespace

Result<RejoinTimer> RejoinTimer::for_server(const std::string& server_unit,
                                            const fs::path& directory) {
  if (server_unit.empty() || ::getuid() != 0)
    return rejoin::refusal("--auto-rejoin needs root, and a server that systemd starts");
  if (!rejoin::run_program({.argv = {"systemctl", "cat", kTimerTemplate}, .as_root = true}).ok)
    return rejoin::refusal("--auto-rejoin needs the pgweir package");
  const rejoin::Finished name = rejoin::run_program(
      {.argv = {"systemd-escape", "--path", "--template", kTimerTemplate, directory}});
  if (!name.ok) return rejoin::failure("could not name the timer: " + name.last_line());
  return RejoinTimer{name.last_line()};
}

std::vector<RejoinTimer> RejoinTimer::enabled() {
  std::vector<RejoinTimer> timers;
  for (const fs::path& link : rejoin::entries_of(kEnabledTimers)) {
    if (link.filename().string().starts_with("pgweir-rejoin@")) timers.push_back({link.filename()});
  }
  return timers;
}

Status RejoinTimer::enable() const {
  return switch_timer("enable", unit);
}

Status RejoinTimer::disable() const {
  return switch_timer("disable", unit);
}

} // namespace weir::deploy
