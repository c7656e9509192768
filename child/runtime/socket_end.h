// The numeric address of either end of a socket, and the name of one that leads to a relay.
#pragma once

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstddef>
#include <optional>
#include <sstream>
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

// After an upgrade, a TLS connection leads through a process of the old program. Its Unix socket is
// named after these facts, so that they go wherever the descriptor goes.
struct RelayName {
  static constexpr std::string_view kPrefix = "pgweir-relay";

  std::int64_t since = 0; // epoch seconds
  SocketEnd local;        // of the real connection

  // An abstract name. `unique` keeps it apart from all others.
  std::string text(std::uint64_t unique) const {
    return fmt::format("{}{} {:x} {} {} {}", '\0', kPrefix, unique, since, local.port,
                       local.address);
  }
};

inline std::optional<RelayName> relay_of(int fd) {
  sockaddr_un address{};
  socklen_t size = sizeof address - 1;
  const bool is_abstract = ::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
                           address.sun_family == AF_UNIX && address.sun_path[0] == '\0';
  if (!is_abstract) return std::nullopt;
  std::istringstream words(&address.sun_path[1]);
  std::string prefix;
  std::string unique;
  RelayName name;
  words >> prefix >> unique >> name.since >> name.local.port >> name.local.address;
  return words && prefix == RelayName::kPrefix ? std::optional(name) : std::nullopt;
}

} // namespace weir::child
