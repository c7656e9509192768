// A TCP relay that passes every byte on unchanged, but not in the pieces in which it came. It
// splits them at seeded positions, joins them, and stalls a reader now and then. So a receiver
// meets the message boundaries and full buffers that a real network produces and loopback does not.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <thread>

#include "common/base/unique_fd.h"
#include "test/support/pgweir.h"

namespace weir::test {

class StreamCutter {
public:
  // Relays from its own port to that one, both on 127.0.0.1.
  StreamCutter(int target_port, std::uint64_t seed);
  ~StreamCutter();
  StreamCutter(const StreamCutter&) = delete;
  StreamCutter& operator=(const StreamCutter&) = delete;

  int port() const { return port_; }

private:
  class Link;
  void accept_all(int target_port, std::uint64_t seed);

  int port_ = reserve_port();
  UniqueFd listener_;
  std::thread acceptor_;
};

// A pgweir with a cutter in front of it, and one in front of each node.
class CutPgweir {
public:
  CutPgweir(const Cluster& cluster, Settings settings, std::uint64_t seed);

  Pgweir& pgweir() { return *pgweir_; }
  int port() const { return front_->port(); }
  std::string conninfo(const std::string& user, const std::string& database) const;

private:
  std::list<StreamCutter> nodes_;
  std::unique_ptr<Pgweir> pgweir_;
  std::unique_ptr<StreamCutter> front_;
};

} // namespace weir::test
