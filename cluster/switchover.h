// Carries out a planned change of the primary: asks switchover_step.h what comes next, and the
// children, health and the two servers to do it. Meanwhile clients wait for the primary as if there
// were none; reads go on.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/node_table_writer.h"
#include "cluster/switchover_servers.h"
#include "cluster/switchover_step.h"
#include "common/base/clock.h"
#include "common/base/event.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"
#include "common/shmem/node_request.h"

namespace weir::cluster {

class Switchover {
public:
  struct Owner {
    // How to log in to a node for this.
    std::function<ServerLogin(int node)> login;
    // The node table is published, and everybody is woken.
    std::function<void()> publish;
    // Health shall look at NODE now.
    std::function<void(int node)> look_at;
  };
  using Answer = std::function<void(const shmem::NodeOutcome&)>;

  Switchover(EventLoop& loop, shmem::Mapping& mapping, NodeTableWriter& nodes, Owner owner);

  // NODE shall be the primary. It is known to be possible, as far as the node table tells.
  void begin(const shmem::NodeRequest& request, const config::Config& config, Answer answer);
  // While it is, nobody else may decide about the primary.
  bool active() const { return running_ != nullptr; }
  // Something may have happened.
  void look();

private:
  struct Running {
    SwitchoverStep step;
    int from = -1;
    int to = -1;
    TaskState task = TaskState::Running;
    std::string why;              // the task has failed
    std::uint64_t held_epoch = 0; // of the first node table that said so
    std::int64_t limit = 0;       // seconds
    std::int64_t promote_limit = 0;
    Monotonic begun{};
    Monotonic held{};
    Monotonic promoting{};
    std::uint32_t unfinished = 0; // clients, when they were last counted
    std::unique_ptr<SwitchoverServers> servers;
    Answer answer;
  };

  SwitchoverFacts facts();
  std::uint32_t unfinished(bool& drained);
  void enter(const SwitchoverStep& step);
  SwitchoverServers::Done task_done();
  void finish();
  std::string failure() const;

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  NodeTableWriter& nodes_;
  Owner owner_;
  Timer tick_;
  std::unique_ptr<Running> running_;
  std::unique_ptr<SwitchoverServers> last_; // has something to say to the old primary still
};

} // namespace weir::cluster
