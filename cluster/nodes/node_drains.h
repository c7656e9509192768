// DRAIN NODE. The state is shmem::Node::drain; this class changes it, waits for the children and
// the other members, and answers the operator. A drain lasts until ATTACH NODE, even if its command
// has timed out.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "cluster/nodes/drain_reply.h"
#include "cluster/nodes/node_table_writer.h"
#include "cluster/synchronous/replication_risks.h"
#include "common/base/io/wake.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

class NodeDrains {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  NodeDrains(shmem::Mapping& mapping, const Wake& health, NodeTableWriter& nodes)
      : mapping_(mapping), health_(health), nodes_(nodes) {}

  // `answer` is called by a later settle().
  void begin(const shmem::NodeRequest& request, Answer answer);
  void end(int node, std::string_view by) { set(node, false, by); }
  // Adopts the later commands of other members.
  void merge_members();
  // Call it when the node table has been published. True if it must be published again.
  bool settle(const config::Config& config, const std::optional<LastPrimary>& last_primary,
              const ReplicationLayout& layout, const StandbyNames& proven);

  // settle() is needed again shortly.
  bool waiting() const;
  // A command for the primary has waited for its TIMEOUT.
  bool is_overdue() const;
  // The primary is drained, or was attached a moment ago and is still starting.
  bool holds_failover() const { return primary_drained_ || monotonic_now() < held_until_; }

private:
  struct Command {
    int node;
    std::chrono::seconds limit; // 0: none
    Monotonic since;
    Monotonic logged_at;
    Answer answer;
  };

  void set(int node, bool active, std::string_view by);
  void merge(int node, std::int64_t stamp, std::string_view source);
  bool has_become_idle(int node, const config::Config& config);
  bool has_final_position(const config::Config& config);
  void watch_primary(const std::optional<LastPrimary>& last_primary);
  bool try_answer(Command& command, const config::Config& config, const ReplicationLayout& layout,
                  const StandbyNames& proven);

  shmem::Mapping& mapping_;
  const Wake& health_;
  NodeTableWriter& nodes_;
  std::vector<Command> commands_;
  std::array<shmem::PeerDrain, shmem::kMaxNodes> members_{};
  std::optional<Monotonic> writes_ended_at_; // while the primary's position is being sampled
  bool has_quorum_ = false;
  bool primary_drained_ = false;
  Monotonic held_until_{};
};

} // namespace weir::cluster
