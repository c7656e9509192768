// What is left of a child after an upgrade. A TLS session cannot move to another process, so the
// old one copies its bytes to and from a Unix socket that the new program has. It also copies those
// of replication connections, which never come to rest. It ends with its last connection.
#pragma once

#include <vector>

#include "common/base/io/stream.h"
#include "upgrade/link/channel.h"

namespace weir::upgrade {

class Relay {
public:
  // The time of the upgrade, in epoch seconds.
  void set_since(std::int64_t since) { since_ = since; }
  // Returns the socket for the plain text; invalid if there is no descriptor left.
  UniqueFd add_encrypted(Stream::Remains connection);
  void add_stream(Stream::Remains client, Stream::Remains server);
  bool empty() const { return links_.empty(); }

  // Closes all other descriptors of this process, and returns its exit status.
  int run(Channel parent);

private:
  struct Link {
    Stream::Remains first;
    Stream::Remains second;
    bool is_replication = false;
  };
  class Side;
  class Loop;

  std::vector<Link> links_;
  std::int64_t since_ = 0;
};

} // namespace weir::upgrade
