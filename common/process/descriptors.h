// Divides a child's file descriptors between clients and server connections.
#pragma once

#include <cstdint>
#include <string>

namespace weir::config {
struct Config;
}

namespace weir::process {

// Connections that a child accepts beyond its capacity: to refuse them with an error, for cancel
// requests, and half of them for the admin console.
inline constexpr std::int64_t kSpareClients = 16;

// Raises the soft RLIMIT_NOFILE towards the hard one, and returns the limit now in force.
std::int64_t raise_descriptor_limit();

// The server connections to plan for each client. In session pooling a client keeps one to every
// node that it has used.
std::int64_t connections_per_client(const config::Config& config);

// The clients that one of `children` processes can serve; 0 if the limit is too low to start. For
// each client, up to the size of a child's pool table, `per_client` more descriptors are kept for
// server connections.
std::int64_t client_capacity(std::int64_t limit, std::int64_t children,
                             std::int64_t per_client = 1);

// Empty if the children together can serve max_client_conn, and each at least one client.
std::string descriptor_warning(std::int64_t limit, std::int64_t children,
                               std::int64_t max_client_conn, std::int64_t per_client = 1);

} // namespace weir::process
