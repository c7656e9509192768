#include "watchdog/surroundings.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <utility>

#include "common/base/address.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/command/placeholders.h"

namespace weir::watchdog {
namespace {

constexpr std::chrono::seconds kPingAgain{3};
constexpr std::chrono::seconds kPingPatience{10};
constexpr std::chrono::seconds kLinks{1};

bool is_up(const std::filesystem::path& device) {
  std::ifstream file(device / "operstate");
  std::string state;
  return file >> state && state != "down" && state != "lowerlayerdown" && state != "notpresent";
}

} // namespace

bool has_link(const std::string& devices, const std::vector<std::string>& interfaces) {
  if (interfaces.empty()) return true;
  if (std::find(interfaces.begin(), interfaces.end(), "any") == interfaces.end()) {
    return std::any_of(interfaces.begin(), interfaces.end(), [&](const std::string& name) {
      return is_host(name) && is_up(std::filesystem::path(devices) / name);
    });
  }
  std::error_code problem;
  for (const auto& device : std::filesystem::directory_iterator(devices, problem)) {
    if (device.path().filename() != "lo" && is_up(device.path())) return true;
  }
  return static_cast<bool>(problem); // nobody can tell
}

Surroundings::Surroundings(EventLoop& loop, SurroundingsSettings settings,
                           std::function<void()> changed)
    : settings_(std::move(settings)), changed_(std::move(changed)), loop_(loop), command_(loop) {}

void Surroundings::start() {
  next_.set(loop_, [this] { ask(); });
  links_.set(loop_, [this] { look_at_links(); });
  if (!settings_.hosts.empty()) ask();
  if (!settings_.interfaces.empty()) look_at_links();
}

void Surroundings::ask() {
  const std::string& host = settings_.hosts[at_];
  if (!is_host(host)) {
    log::warning("trusted_servers: \"{}\" is not a valid host name", host);
    return answered(false);
  }
  const std::string line = with_replaced(settings_.command, "%h", host);
  command_.run(
      {command::with_path(settings_.folder, line), command::Purpose::Answer, kPingPatience},
      [this](const command::Outcome& outcome) { answered(outcome.ok()); });
}

void Surroundings::answered(bool well) {
  const bool before = reached();
  silent_ = well ? 0 : silent_ + 1;
  if (!well) at_ = (at_ + 1) % settings_.hosts.size();
  next_.arm(well || !answers() ? Milliseconds(kPingAgain) : Milliseconds::zero());
  tell(before);
}

void Surroundings::look_at_links() {
  const bool before = reached();
  linked_ = has_link(settings_.devices, settings_.interfaces);
  links_.arm(kLinks);
  tell(before);
}

void Surroundings::tell(bool before) {
  if (reached() == before) return;
  if (reached())
    log::warning("watchdog: the network checks of this member succeed again");
  else
    log::warning("watchdog: {}",
                 linked_ ? "no host in trusted_servers responds; this member will not "
                           "be the leader while another member reaches one"
                         : "no interface in wd_monitoring_interfaces_list has a link; this "
                           "member will not be the leader while another member has one");
  changed_();
}

} // namespace weir::watchdog
