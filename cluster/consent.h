// The parent's side of the watchdog: brings what is agreed into the node table, tells the others
// what has changed here, and asks them before a standby is promoted. Without use_watchdog it does
// nothing, and everything is allowed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "cluster/agreed_nodes.h"
#include "cluster/node_table_writer.h"
#include "common/base/event.h"
#include "common/base/result.h"
#include "common/base/wake.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

class Consent {
public:
  using Done = std::function<void(Status)>;
  Consent(EventLoop& loop, shmem::Mapping& mapping, const Wake& watchdog, NodeTableWriter& nodes,
          bool used);

  bool used() const { return used_; }
  // May this pgweir promote, and run commands for it?
  bool may_lead() const;
  // It is one of a pair, and cannot reach the other.
  bool alone() const { return used_ && word_.alone; }
  // etcd answers, so that the other members can be sent commands.
  bool has_quorum() const { return word_.known && word_.state != shmem::WatchdogState::NoQuorum; }
  // The stamp of FailoverPause in etcd, and the one to store there.
  std::int64_t pause_stamp() const { return word_.pause_stamp; }
  void share_pause(std::int64_t stamp);
  // A promotion that is agreed and not over: whoever leads goes on with it. -1: there is none.
  int lost() const { return used_ ? word_.lost : -1; }
  int candidate() const { return used_ ? word_.candidate : -1; }

  // Whenever something has come or changed, before the node table is published.
  void look();
  // It is: whatever look() has brought is in effect.
  void published();
  // CANDIDATE shall take the place of LOST. DONE: everybody has agreed and has stopped to use LOST,
  // or why not.
  void promote(int candidate, int lost, Done done);
  // The same of a PRIMARY that is well: transactions of the others have LIMIT to end. This pgweir
  // looks after its own until end_switch().
  void begin_switch(int candidate, int primary, std::chrono::seconds limit, Done done);
  bool switches() const { return spared_ >= 0; }
  void end_switch() { spared_ = -1; }

  // This pgweir is being stopped: another shall lead.
  void hand_over();
  // Nobody uses it any more. DONE: the others know, or it takes too long.
  void leave(std::function<void()> done);

private:
  struct Asked {
    Done done;
    std::int64_t serial = 0; // decisions that all must know; 0: not decided yet
    Monotonic until{};
  };
  bool is_draining() const;
  void take();
  void propose();
  void ask(const NodeProposal& proposal);
  void settle();
  void finish(Status status);
  void say();

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  const Wake& watchdog_;
  NodeTableWriter& nodes_;
  const bool used_;
  shmem::WatchdogWord word_;
  shmem::ParentWord own_;
  std::optional<AgreedNodes> taken_; // the agreed state as it was last brought into the node table
  std::int64_t taken_serial_ = 0;
  std::optional<Asked> asked_;        // a promotion
  std::optional<NodeProposal> waits_; // it waits until another wish is answered
  bool led_ = false;
  int spared_ = -1;           // a switchover looks after that node
  std::uint64_t refused_ = 0; // the last wish that was
  Monotonic propose_at_{};    // not before, after that
  std::function<void()> left_;
  Timer limit_;
};

} // namespace weir::cluster
