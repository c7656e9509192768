// The clients of a child that have not authenticated. They have their own limit and do not count
// towards max_client_conn, so connections that stay silent cannot lock users out.
#pragma once

#include <list>

#include "child/runtime/client_connection.h"
#include "child/runtime/shared_rows.h"

namespace weir::child {

class PendingLogins {
  struct Pending {
    ClientConnection* client;
    Monotonic since;
    bool silent = true;
  };

public:
  static constexpr std::chrono::seconds kGrace{2};
  static constexpr Milliseconds kSilentGrace{100};
  using Ticket = std::list<Pending>::iterator;

  explicit PendingLogins(SharedRows& rows) : rows_(rows) {}

  // The client must call remove() when it has authenticated or is closed.
  Ticket add(ClientConnection& client, Monotonic now);
  void remove(Ticket ticket);
  static void on_input(Ticket ticket) { ticket->silent = false; }
  // Whether another client may be accepted. At the limit this closes the oldest pending client,
  // once that has had kGrace.
  bool make_room(std::size_t limit, Monotonic now);
  // The same for a child without descriptors, where cancel requests queue behind these clients. One
  // that has sent nothing has only kSilentGrace.
  bool free_descriptor(Monotonic now);

private:
  SharedRows& rows_;
  std::list<Pending> pending_;
};

} // namespace weir::child
