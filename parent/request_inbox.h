// Takes operators' requests from shared memory, and holds each answer until its request is in
// effect. PCP, the watchdog and each child have a desk of their own.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "common/base/io/wake.h"
#include "common/shmem/node_request.h"

namespace weir::parent {

class RequestInbox {
public:
  using Answer = std::function<void(const shmem::NodeOutcome&)>;
  using Run = std::function<void(const shmem::NodeRequest&, const Answer&)>;
  // `answered` must lead to a call of deliver().
  RequestInbox(Run run, std::function<void()> answered)
      : run_(std::move(run)), answered_(std::move(answered)) {}

  // Runs every request on `desk`. Each answer will wake `asker`.
  void take(shmem::NodeRequestDesk& desk, const Wake& asker) {
    while (const auto asked = desk.take()) {
      ++unanswered_;
      run_(asked->request, [this, &desk, &asker, ticket = asked->ticket](const auto& outcome) {
        replies_.push_back({&desk, &asker, ticket, outcome});
        answered_();
      });
    }
  }

  void deliver() {
    for (const Reply& reply : std::exchange(replies_, {})) {
      --unanswered_;
      if (reply.desk->answer(reply.ticket, reply.outcome)) reply.asker->notify();
    }
  }

  bool has_unanswered() const { return unanswered_ > 0; }

private:
  struct Reply {
    shmem::NodeRequestDesk* desk;
    const Wake* asker;
    shmem::NodeRequestDesk::Ticket ticket;
    shmem::NodeOutcome outcome;
  };
  Run run_;
  std::function<void()> answered_;
  std::vector<Reply> replies_;
  int unanswered_ = 0;
};

} // namespace weir::parent
