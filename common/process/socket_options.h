// The tcp_* parameters and Unix socket names, for listening sockets and server connections alike.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <string_view>

#include "common/config/config.h"

namespace weir::process {

// Call it before connect(). Sockets that a listener accepts inherit these. Options that the kernel
// refuses are left out.
void apply_tcp_parameters(int fd, const config::Config& config);

// A directory, or a name in the abstract namespace if it starts with @.
inline bool is_socket_directory(std::string_view host) {
  return host.starts_with('/') || host.starts_with('@');
}
// The address of DIRECTORY/.s.PGSQL.PORT. Returns its size, or 0 if the name is too long.
socklen_t unix_address(std::string_view directory, std::int64_t port, sockaddr_un& address);
// The same for a numeric address or a socket directory. Returns 0 for a host name.
socklen_t socket_address(std::string_view host, int port, sockaddr_storage& address);

} // namespace weir::process
