// Whether this machine has a network at all, beside what etcd tells: Pgpool-II's trusted_servers
// and wd_monitoring_interfaces_list. A leader that clients cannot reach may still reach the others
// by a network of their own, and should not keep the address.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/command/command.h"

namespace weir::watchdog {

struct SurroundingsSettings {
  std::vector<std::string> hosts;      // trusted_servers
  std::string command;                 // trusted_server_command; %h stands for the host
  std::string folder;                  // ping_path: programs are looked for there first
  std::vector<std::string> interfaces; // wd_monitoring_interfaces_list; "any": all but loopback
  std::string devices = "/sys/class/net";
};

// That network interface has a link; one that is not there has none. DEVICES: where the kernel
// tells of them.
bool has_link(const std::string& devices, const std::vector<std::string>& interfaces);

class Surroundings {
public:
  // CHANGED: reached() is another now.
  Surroundings(EventLoop& loop, SurroundingsSettings settings, std::function<void()> changed);
  void start();
  // One of the trusted servers answers, and one of the interfaces has a link; true as long as
  // neither is known.
  bool reached() const { return answers() && linked_; }

private:
  bool answers() const { return silent_ == 0 || silent_ < settings_.hosts.size(); }
  void ask();
  void answered(bool well);
  void look_at_links();
  void tell(bool before);

  const SurroundingsSettings settings_;
  const std::function<void()> changed_;
  EventLoop& loop_;
  command::Command command_;
  Timer next_;
  Timer links_;
  std::size_t at_ = 0;     // whom to ask: the last one that has answered
  std::size_t silent_ = 0; // in a row
  bool linked_ = true;
};

} // namespace weir::watchdog
