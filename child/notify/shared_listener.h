// Listens for the clients of shared_listen: one service connection to the primary for each database
// (and client_encoding, which nearly always is one) has the channels of all of this child's
// clients. If it is lost, those clients are disconnected. It does not count against
// max_service_connections, because each of its clients would otherwise pin a connection. Its limit
// is in ledger/listener_budget.h.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "child/backend/carried_connection.h"
#include "child/notify/subscriptions.h"
#include "child/runtime/wait_queue.h"
#include "common/base/clock.h"

namespace weir::child {

class SharedListener {
public:
  enum class Answer {
    Listens, // what is committed from now on will be told
    Soon,    // the server is being asked: parked sessions are woken when it has answered
    Never,   // no such connection can be had: the client has to listen on its own
  };
  // What the clients of one connection have in common.
  struct Place {
    ServerGroupPtr servers;
    std::string database; // as BackendKey has it
    std::string user; // empty for the check role; otherwise the latest subscriber's secret is used
    std::string encoding;
    std::uint32_t origin =
        0; // not 0: a further connection, only for clients from before an upgrade
    std::strong_ordering operator<=>(const Place&) const = default;
  };

  SharedListener(const BackendServices& services, WaitQueue& waiters);
  ~SharedListener();

  // WHO, which must give up every channel before it goes, wants to hear of CHANNEL, a name of at
  // most 63 bytes as the server has it. To be asked again until the answer is not Soon. Never:
  // nothing was subscribed to.
  Answer subscribe(const Place& place, const std::optional<auth::Secret>& secret,
                   std::string_view channel, Subscriber& who);
  void give_up(const Place& place, std::string_view channel, Subscriber& who);
  // What the server has told by now is passed on.
  void look(const Place& place);
  // DONE is called, later, when all is passed on that was committed until now; or when the
  // connection is lost.
  void catch_up(const Place& place, std::function<void()> done);

  // The nodes are others, or are seen otherwise.
  void nodes_changed();
  // Once a second: opens what could not be opened, and asks a silent
  // connection for a sign of life.
  void sweep(Monotonic now);

  // An upgrade takes the connections along, so that no notification is lost or repeated.
  bool can_carry() const;
  // `place` has subscribers.
  CarriedConnection carry(const Place& place, const TakeSocket& take);
  // Returns its place, for subscribe(); nothing if its server is no longer configured. It is not
  // read until resume(). `is_for_all`: new clients may use it too.
  std::optional<Place> adopt(CarriedConnection& carried, UniqueFd socket, bool is_for_all);
  void resume();

private:
  class Connection;

  const BackendServices& services_;

  WaitQueue& waiters_;
  std::map<Place, std::unique_ptr<Connection>> connections_;
};

} // namespace weir::child
