// Cancel requests that have come to this child, until whoever has the client has dealt with them,
// and those that other children have received for clients of this one (rule 24).
//
// Who sends a cancel request waits for the end of that connection before it goes on. It ends only
// when the request was dealt with: so what the client asks next is never hit by it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "child/backend/backend_services.h"
#include "child/peer_cancels.h"
#include "child/protocol/cancel_key.h"
#include "child/replica_cancels.h"
#include "child/runtime/session_host.h"
#include "common/base/clock.h"
#include "common/shmem/cancel_mailbox.h"

namespace weir::child {

class SessionTable;

class CancelDesk {
public:
  // Told once: when whoever has sent the request may be told that it was taken.
  using Over = std::function<void()>;
  CancelDesk(const BackendServices& services, SessionTable& sessions);

  // For a client of this child or, through its mailbox, another; or of another pgweir.
  void route(CancelKey key, const Over& over);
  // For pg_cancel_backend() and pg_terminate_backend(). They reach no other pgweir.
  using Located = std::function<void(const std::optional<LocatedClient>&)>;
  void locate(std::uint32_t login_id, Located done);
  void signal(CancelKey key, parser::Signal signal, std::function<void(bool delivered)> done);
  // This child was woken.
  void look();
  const PeerCancels& peers() const { return peers_; }
  // Once a second: nobody waits for ever for a child that has died or hangs.
  void sweep(Monotonic now);

private:
  // Gets the answer of the child that has the client, or null.
  using Answered = std::function<void(const shmem::CancelNote*)>;
  struct Asked {
    Answered over;
    int answers = 0; // still to come
    Monotonic since{};
  };
  void ask(CancelKey key, shmem::CancelNote::Action action, Answered over);
  bool act(shmem::CancelNote& note);
  void deal_with(const shmem::CancelNote& note);
  void answered(const shmem::CancelNote& note);
  bool is_there(int child) const;
  bool post(int child, const shmem::CancelNote& note);

  Runtime& runtime_;
  SessionTable& sessions_;
  PeerCancels peers_;
  ReplicaCancels replicas_;
  std::map<std::uint32_t, Asked> asked_; // by number
  std::uint32_t numbers_ = 0;
};

} // namespace weir::child
