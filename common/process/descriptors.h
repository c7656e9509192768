// Divides a child's file descriptors between clients and server connections.
#pragma once

#include <cstdint>
#include <string>

namespace weir::process {

// Connections that a child accepts beyond its capacity: to refuse them with an error, for cancel
// requests, and half of them for the admin console.
inline constexpr std::int64_t kSpareClients = 16;

// Raises the soft RLIMIT_NOFILE towards the hard one, and returns the limit now in force.
std::int64_t raise_descriptor_limit();

// The clients that one of `children` processes can serve; at least 1. For each client, up to the
// size of a child's pool table, one more descriptor is kept for a server connection.
std::int64_t client_capacity(std::int64_t limit, std::int64_t children);

// Empty if the children together can serve max_client_conn.
std::string descriptor_warning(std::int64_t limit, std::int64_t children,
                               std::int64_t max_client_conn);

} // namespace weir::process
