// Queries the servers of the cluster for their role and timeline.
#pragma once

#include <memory>

#include "tools/rejoin/local_server.h"
#include "tools/setup_connection.h"

namespace weir::rejoin {

using tools::SetupConnection;

// A physical replication connection.
class ReplicationLink {
public:
  explicit ReplicationLink(const Settings& conninfo)
      : connection_(format_conninfo(conninfo), {{"replication", "true"}}) {}
  // The first row of the command's first result.
  Result<SqlRow> first_row(const std::string& command) const;

  struct Wal {
    std::string bytes;       // fewer than requested if the server does not send them
    bool is_removed = false; // the server has reported that
  };
  // The link cannot be used afterwards.
  Wal read_wal(std::uint64_t lsn, std::size_t size, std::uint32_t timeline) const;

private:
  BlockingConnection connection_;
};

// `conninfo` with the database and the timeouts of rejoin's own connections.
Settings with_defaults(Settings conninfo);

// Fills in the timeline history, the WAL position and the system identifier.
Status identify(const Settings& conninfo, Peer& peer);

// The server's primary_conninfo. Empty if it has none, or if this role may not read it.
Settings upstream_of(const SetupConnection& server);

// Queries all servers at once: those in `listed`, `chosen`, and the local one if it runs. If no
// other is writable, it then queries the servers that the standbys follow. Each server appears
// once, whatever names it has.
std::vector<Peer> survey_peers(const Settings& login, std::vector<Address> listed,
                               const std::optional<Address>& chosen, const LocalServer& local);

// The servers in the local primary_conninfo. One that answers as one of `peers` gets the address
// that it has there.
std::vector<Address> local_upstream(const Settings& login, const std::vector<Peer>& peers,
                                    const LocalServer& local);

std::string describe(const Peer& peer);

} // namespace weir::rejoin
