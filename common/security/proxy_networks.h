// proxy_protocol_networks: the load balancers that may report a client's address.
#pragma once

#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::security {

// Fails for an entry that is neither an IP address nor a network in CIDR notation.
Status check_proxy_networks(const config::Config& config);

// True if connections from `peer` must start with a PROXY protocol header. False for "[local]".
bool sends_proxy_header(const config::Config& config, std::string_view peer);

} // namespace weir::security
