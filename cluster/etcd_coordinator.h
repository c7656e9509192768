// The Coordinator for use_watchdog. It exchanges rows of shmem::WatchdogBoard with the watchdog
// process, which talks to etcd.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "cluster/coordinator.h"
#include "cluster/nodes/node_table_writer.h"
#include "common/base/io/event.h"
#include "common/base/io/wake.h"
#include "common/command/command.h"
#include "common/shmem/mapping.h"

namespace weir::cluster {

class EtcdCoordinator final : public Coordinator {
public:
  // `member` is this pgweir's number.
  EtcdCoordinator(EventLoop& loop, shmem::Mapping& mapping, const Wake& watchdog,
                  NodeTableWriter& nodes, int member);

  bool has_members() const override { return true; }
  bool leads() const override;
  bool alone() const override { return word_.alone; }
  bool has_quorum() const override;
  void agree(const NodeProposal& change, Milliseconds limit, const Done& done) override;
  void fence_peer(const config::Config& config, const Done& done) override;
  void lift_fence(int node) override { lifted_fences_.push_back(node); }
  void end_change() override { switching_ = -1; }
  NodeProposal open_change() const override;
  void forward(const shmem::NodeRequest& request, const Answer& answer) override;
  std::int64_t share_pause(std::int64_t stamp) override;
  std::string share_obstacle(const std::string& own) override;
  void share_overdue_drain(bool is_overdue, bool switchover_has_timeout) override;
  void offer_synchronous(const shmem::SynchronousOffer& offer) override;
  shmem::SharedSynchronous shared_synchronous() const override { return word_.synchronous; }
  void synchronize() override;
  void published() override;
  void hand_over() override;
  void await_handover(Milliseconds limit, const std::function<void()>& done) override;
  std::string storage_obstacle() const override;
  void leave(const std::function<void()>& done) override;
  void watchdog_exited() override;

private:
  struct Agreement {
    Done done;
    Monotonic deadline{};
    std::optional<NodeProposal> unsent; // waits until the previous proposal is answered
    std::uint64_t wish_number = 0;      // once it is sent
    std::int64_t serial = 0;            // once it is accepted: the decision that all must apply
  };
  void collect_answers();
  void apply_decisions();
  void settle_agreement();
  // The members have accepted a switchover, and their open transactions are finishing.
  bool awaits_clients() const;
  void finish_agreement(const std::string& refusal);
  void propose();
  void send(const NodeProposal& proposal);
  void notify();

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  const Wake& watchdog_;
  NodeTableWriter& nodes_;
  const int member_;
  command::Command fence_command_;
  shmem::WatchdogWord word_;
  shmem::ParentWord own_;
  std::optional<AgreedNodes> applied_; // the agreed state that the node table has
  std::int64_t applied_serial_ = 0;
  std::optional<Agreement> agreement_;
  bool led_ = false;
  int switching_ = -1; // the old primary of a local switchover, which fences it when it is ready
  std::vector<int> lifted_fences_; // not proposed yet
  std::uint64_t refused_wish_ = 0;
  Monotonic propose_at_{}; // the pause after a refusal
  std::vector<std::pair<shmem::NodeRequestDesk::Ticket, Answer>> forwarded_;
  std::function<void()> left_;
  Timer leave_limit_;
  std::vector<std::function<void()>> await_handover_;
  Timer handover_limit_;
};

} // namespace weir::cluster
