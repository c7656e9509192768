// Socket addresses from the C library. An event loop looks names up with HostResolver instead.
#pragma once

#include <arpa/inet.h>
#include <netdb.h>

#include <memory>
#include <string>

namespace weir {

inline bool is_ip_literal(const std::string& host) {
  in6_addr address{};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

struct FoundAddresses {
  std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> first;
  int error; // for gai_strerror(); 0 on success
};

// getaddrinfo() for TCP. It blocks unless `flags` has AI_NUMERICHOST.
inline FoundAddresses find_addresses(const char* host, int port, int flags = 0) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* first = nullptr;
  const int error = getaddrinfo(host, std::to_string(port).c_str(), &hints, &first);
  return {{first, &freeaddrinfo}, error};
}

} // namespace weir
