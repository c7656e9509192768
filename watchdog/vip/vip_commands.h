// The shell's lines that take, keep, announce and give up the virtual address. Pure.
//
// The address is leased from the kernel, which takes it away from whoever does not renew it: also
// from a pgweir that is frozen. One "ip -batch" runs as long as the address is held and is told
// four times a second to set it again for two seconds. That is so without if_up_cmd, and with one
// that is an "ip addr add". Any other command is run once, under a guard that runs if_down_cmd when
// it hears nothing any more; a machine on which that is frozen too keeps the address.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace weir::watchdog {

// Parameters of these names. An empty command is pgweir's own.
struct VipSettings {
  std::string delegate_ip;
  std::string if_cmd_path = "/sbin";
  std::string if_up_cmd{};
  std::string if_down_cmd{};
  std::string arping_path = "/usr/sbin";
  std::string arping_cmd{};
};

// The line that a guard prints when if_up_cmd has succeeded.
inline constexpr std::string_view kVipIsUp = "pgweir: if_up_cmd succeeded";

struct VipCommands {
  bool leased = false;  // from the kernel
  std::string holder;   // runs while the address is held, and reads a line for each renewal
  std::string renewal;  // that line
  std::string goodbye;  // the last one; the holder ends at the end of its input
  std::string removal;  // takes away what a killed holder has left; empty: the kernel does
  std::string announce; // tells the neighbours; empty: nothing to tell them with
  // What they need of the machine; empty: unknown.
  std::string program;
  std::string device;
};

// What can be done on this machine. DEVICE is the interface in whose network the address lies; it
// may be empty.
struct VipPlace {
  std::string device;
  bool privileged = true; // else own commands go through sudo
};

Result<VipCommands> vip_commands(const VipSettings& settings, const VipPlace& place);

} // namespace weir::watchdog
