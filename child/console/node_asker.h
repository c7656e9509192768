// Asks the parent to attach or detach nodes, for clients of the console, and brings its answers.
#pragma once

#include <functional>
#include <vector>

#include "child/runtime/runtime.h"
#include "common/shmem/node_request.h"

namespace weir::child {

class NodeAsker {
public:
  using Done = std::function<void(const shmem::NodeOutcome&)>;
  explicit NodeAsker(Runtime& runtime) : runtime_(runtime) {}

  // DONE is called later, once, unless OWNER withdraws. False: too many wait already.
  bool ask(const shmem::NodeRequest& request, const void* owner, Done done);
  // What was asked is done all the same.
  void withdraw(const void* owner);
  // The parent may have answered: it wakes this process when it does.
  void look();

private:
  struct Waiting {
    shmem::NodeRequestDesk::Ticket ticket;
    const void* owner;
    Done done; // empty: nobody wants to know any more
  };

  Runtime& runtime_;
  std::vector<Waiting> waiting_;
};

} // namespace weir::child
