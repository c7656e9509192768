// The numeric address of either end of a socket.
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <string>

#include "common/base/number.h"

namespace weir::child {

struct SocketEnd {
  sa_family_t family = AF_UNSPEC;
  std::string address = {}; // empty for a Unix socket, and if it is unknown
  int port = 0;
};

// `get_name` is getsockname() or getpeername().
inline SocketEnd socket_end(int fd, decltype(::getsockname) get_name) {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (get_name(fd, address, &size) != 0 || storage.ss_family == AF_UNIX ||
      ::getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return {storage.ss_family};
  return {storage.ss_family, host.data(), parse_number<int>(port.data()).value_or(0)};
}

} // namespace weir::child
