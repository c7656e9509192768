// Says aloud, once a node is known and whenever it changes, how many connections the server offers
// and how many of them clients can have through pgweir.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::parent {

struct ConnectionReport {
  std::string text;
  bool short_of = false; // of what the configuration asks for
};
// `seen` must have max_connections. Pure.
ConnectionReport connection_report(const config::Config& config, int id, bool primary,
                                   const shmem::Observation& seen);

class ConnectionReporter {
public:
  // Once a second.
  void look(const config::Config& config, shmem::Mapping& mapping, const shmem::NodeView& view);

private:
  std::array<std::string, shmem::kMaxNodes> said_; // of what it was said, by node
};

} // namespace weir::parent
