// What a session has while it listens through the shared connection: see session_listen.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "child/notify/client_channels.h"
#include "child/notify/notification_queue.h"
#include "child/notify/shared_listener.h"

namespace weir::child {

class Backend;

struct SharedListening {
  SharedListening(SharedListener::Place where, std::size_t buffer)
      : place(std::move(where)), waiting(buffer) {}
  bool is_over() const {
    return !owes_ready && channels.reserved().empty() && !channels.has_left_behind() &&
           waiting.empty();
  }

  const SharedListener::Place place;
  ClientChannels channels;
  NotificationQueue waiting;
  const Backend* left_on = nullptr; // where its LISTENs ran, which that connection must forget
  bool goes_on = false;             // what is under way runs more behind the end of a transaction
  bool notifies = false;   // the transaction under way runs a NOTIFY, perhaps to its own client
  bool owes_ready = false; // the client's own notifications come before its ReadyForQuery
  // before a LISTEN or UNLISTEN
  enum class CaughtUp : std::uint8_t { No, Asked, Yes } caught_up = CaughtUp::No;
  bool will_notify = false;
  bool shown = false; // the connection listens to all of them, for pg_listening_channels()
};

} // namespace weir::child
