// Tells the neighbors that an address has moved to this machine, so that they update their caches.
#pragma once

#include <string>

#include "common/base/result.h"

namespace weir::watchdog {

// Sends gratuitous ARP for IPv4 and an unsolicited neighbor advertisement for IPv6. Does not block.
// Needs CAP_NET_RAW.
Status announce_address(const std::string& device, const std::string& address);

} // namespace weir::watchdog
