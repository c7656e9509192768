#include "common/process/socket_options.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <arpa/inet.h>
#include <cstddef>
#include <string>

namespace weir::process {

void apply_tcp_parameters(int fd, const config::Config& config) {
  const auto set = [fd](int level, int option, std::int64_t number) {
    const int value = static_cast<int>(number);
    ::setsockopt(fd, level, option, &value, sizeof value);
  };
  if (!config.tcp_keepalive) set(SOL_SOCKET, SO_KEEPALIVE, 0);
  if (config.tcp_keepcnt > 0) set(IPPROTO_TCP, TCP_KEEPCNT, config.tcp_keepcnt);
  if (config.tcp_keepidle > 0) set(IPPROTO_TCP, TCP_KEEPIDLE, config.tcp_keepidle);
  if (config.tcp_keepintvl > 0) set(IPPROTO_TCP, TCP_KEEPINTVL, config.tcp_keepintvl);
  if (config.tcp_user_timeout > 0) set(IPPROTO_TCP, TCP_USER_TIMEOUT, config.tcp_user_timeout);
  if (config.tcp_socket_buffer == 0) return;
  // On loopback one segment would fill a small buffer, and then wait 40 ms for its acknowledgment.
  if (config.tcp_socket_buffer < 65536)
    set(IPPROTO_TCP, TCP_MAXSEG, std::max<std::int64_t>(config.tcp_socket_buffer / 2, 1460));
  set(SOL_SOCKET, SO_SNDBUF, config.tcp_socket_buffer);
  set(SOL_SOCKET, SO_RCVBUF, config.tcp_socket_buffer);
}

socklen_t socket_address(std::string_view host, int port, sockaddr_storage& address) {
  address = {};
  const std::string text(host);
  if (text.empty() || is_socket_directory(text))
    return unix_address(text.empty() ? "/tmp" : text, port,
                        reinterpret_cast<sockaddr_un&>(address));
  auto& v4 = reinterpret_cast<sockaddr_in&>(address);
  if (inet_pton(AF_INET, text.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<std::uint16_t>(port));
    return sizeof v4;
  }
  auto& v6 = reinterpret_cast<sockaddr_in6&>(address);
  if (inet_pton(AF_INET6, text.c_str(), &v6.sin6_addr) == 1) {
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(static_cast<std::uint16_t>(port));
    return sizeof v6;
  }
  return 0;
}

socklen_t unix_address(std::string_view directory, std::int64_t port, sockaddr_un& address) {
  const std::string path = std::string(directory) + "/.s.PGSQL." + std::to_string(port);
  address = {};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return 0;
  path.copy(address.sun_path, path.size());
  if (path.front() != '@') return sizeof address;
  address.sun_path[0] = '\0';
  return static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
}

} // namespace weir::process
