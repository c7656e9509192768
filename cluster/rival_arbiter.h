// Detaches or adopts a rival of a working primary (rival_primary.h).
//
// Nothing is decided until the primary has answered a check that began after the rival appeared, so
// a promotion by a tool that stops the primary first is not disturbed. Before an adoption, clients
// are held and the primary is checked again, so that no commit falls between the check and the
// change.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "cluster/node_table_writer.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

class RivalArbiter {
public:
  enum class Policy : std::uint8_t {
    Ignore,         // another member decides, or a planned change of the primary is running
    Detach,         // the clients of other members cannot be held, so no rival is adopted
    KeepIfFollowed, // detach_false_primary: a primary with a streaming standby stays
    AdoptIfComplete
  };

  // `publish` makes changes of `nodes` take effect. `check` starts a health check of a node.
  RivalArbiter(shmem::Mapping& mapping, NodeTableWriter& nodes, std::function<void()> publish,
               std::function<void(int node)> check);

  // Call after each change of the node table, and repeatedly while busy().
  void look(Policy policy);
  bool busy() const { return rival_ >= 0; }

private:
  enum class Phase : std::uint8_t { Confirming, Draining, Verifying };
  void enter(Phase phase);
  void end();
  bool is_drained() const;
  void detach();
  void adopt();

  shmem::Mapping& mapping_;
  NodeTableWriter& nodes_;
  std::function<void()> publish_;
  std::function<void(int)> check_;
  int rival_ = -1;
  Phase phase_ = Phase::Confirming; // clients are held in the later ones
  std::int64_t since_ms_ = 0;
  std::uint64_t held_epoch_ = 0;
};

} // namespace weir::cluster
