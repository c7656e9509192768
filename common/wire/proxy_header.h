// The header with which a load balancer reports its client: PROXY protocol, versions 1 and 2. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/bytes.h"

namespace weir::wire {

// The fixed part of version 2, and the most that its length field can announce.
inline constexpr std::size_t kMaxProxyHeader = 16 + 65535;

struct ProxyHeader {
  enum class Kind : std::uint8_t {
    NeedMore,
    Missing,   // the bytes do not start with the signature of either version
    Malformed, // see `problem`
    NoClient,  // the balancer's own connection, or a client that has no IP address
    Client,
  };
  Kind kind = Kind::NeedMore;
  std::size_t size = 0; // of a complete header; what follows belongs to the client
  std::string address;  // numeric and canonical; an IPv4-mapped address is given as IPv4
  int port = 0;
  std::string_view problem; // a constant, never a part of the input
};

// Skips the optional fields (TLVs) of version 2.
ProxyHeader parse_proxy_header(Bytes bytes);

} // namespace weir::wire
