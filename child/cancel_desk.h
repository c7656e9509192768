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
#include "child/protocol/cancel_key.h"
#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/shmem/cancel_mailbox.h"

namespace weir::child {

class PeerCancels;
class SessionTable;

class CancelDesk {
public:
  // Told once: when whoever has sent the request may be told that it was taken.
  using Over = std::function<void()>;
  CancelDesk(const BackendServices& services, SessionTable& sessions);
  ~CancelDesk();

  CancelKey new_key(int slot);
  // For a client of this child or, through its mailbox, another; or of another pgweir.
  void route(CancelKey key, const Over& over);
  // This child was woken.
  void look();
  // Once a second: nobody waits for ever for a child that has died or hangs.
  const PeerCancels& peers() const { return *peers_; }
  void sweep(Monotonic now);

private:
  struct Asked {
    Over over;
    int answers = 0; // still to come
    Monotonic since{};
  };
  void deal_with(const shmem::CancelNote& note);
  void answered(const shmem::CancelNote& note);
  bool is_there(int child) const;
  bool post(int child, const shmem::CancelNote& note);

  const BackendServices& services_;
  SessionTable& sessions_;
  SecretStock secrets_;
  std::unique_ptr<PeerCancels> peers_;
  std::map<std::uint32_t, Asked> asked_; // by number
  std::uint32_t numbers_ = 0;
};

} // namespace weir::child
