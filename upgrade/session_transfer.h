// Moves all clients of an old child, with their server connections, over a channel to a new one.
#pragma once

#include "child/session/carried_session.h"
#include "child/session_table.h"
#include "upgrade/link/follower.h"
#include "upgrade/relay.h"

namespace weir::upgrade {

// The bytes of a Sessions packet. Its descriptors are in the same order.
struct SessionBatch {
  std::vector<child::CarriedConnection> listeners;
  std::vector<child::CarriedSession> sessions;
};
BOOST_DESCRIBE_STRUCT(SessionBatch, (), (listeners, sessions))

// What keeps the child from sending all its clients now.
Report find_obstacles(const child::SessionServices& services, child::SessionTable& sessions);

// Blocks until it is done. TLS and replication connections stay in `relay`. A client that is still
// busy is disconnected.
void send_sessions(const child::SessionServices& services, child::SessionTable& sessions,
                   const Channel& successor, Relay& relay);

// The other end. The sessions are held when they arrive.
class SessionReceiver {
public:
  SessionReceiver(const child::SessionServices& services, child::SessionTable& sessions,
                  Channel predecessor);
  bool is_done() const { return predecessor_.ended(); }

private:
  void receive();
  void adopt(SessionBatch& batch, std::span<UniqueFd> fds);

  const child::SessionServices& services_;
  child::SessionTable& sessions_;
  Channel predecessor_;
  std::vector<std::optional<child::SharedListener::Place>> listeners_;
  FdEvent readable_;
};

} // namespace weir::upgrade
