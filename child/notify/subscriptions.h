// Who listens to which channel of one database through the shared listening connection, and of
// which channels the server was told. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "child/notify/notification_queue.h"
#include "common/base/error.h"

namespace weir::child {

// A client that listens.
class Subscriber {
public:
  // On a channel that it has subscribed to.
  // Must not subscribe, or give anything up, before it returns.
  virtual void on_notification(const NotificationPtr& notification) = 0;
  // The connection is lost, so notifications may be missing. The same restriction applies.
  virtual void on_listener_lost(const Error& /*error*/) {}

protected:
  ~Subscriber() = default;
};

class Subscriptions {
public:
  // WHO is to be told of CHANNEL, once however often this is said.
  void add(std::string_view channel, Subscriber& who);
  void remove(std::string_view channel, Subscriber& who);
  bool empty() const { return channels_.empty(); }

  // What the server is to be told since this was last asked: channels that somebody subscribed to,
  // and those that nobody wants any more.
  struct Changes {
    std::uint64_t number = 0;
    std::vector<std::string> listen;
    std::vector<std::string> unlisten;
    bool none() const { return listen.empty() && unlisten.empty(); }
  };
  bool has_changes() const { return !touched_.empty(); }
  Changes take_changes();
  // The server has done what was taken so.
  void confirm(const Changes& changes);
  // A notification of CHANNEL that is committed from now on will arrive.
  bool is_heard(std::string_view channel) const;
  // The server has forgotten everything: take_changes() tells it all again.
  void start_again();

  const std::vector<Subscriber*>& of(std::string_view channel) const;
  // Everybody, once.
  std::vector<Subscriber*> everybody() const;

private:
  struct Channel {
    std::vector<Subscriber*> subscribers;
    std::uint64_t told = 0; // the number of the changes with its LISTEN; 0: none
    bool heard = false;
  };

  std::map<std::string, Channel, std::less<>> channels_;
  std::set<std::string> touched_;
  std::uint64_t number_ = 0;
};

} // namespace weir::child
