// Accepts from the sockets that all children share, while this child is no busier than its siblings
// on average.
#pragma once

#include <vector>

#include "child/login/login_services.h"
#include "child/placement.h"
#include "common/base/io/event.h"
#include "common/base/spaced_reports.h"

namespace weir::child {

class SessionTable;

class Listener {
public:
  // `before_accept` lets a reload apply to a client that has arrived before the signal is handled.
  Listener(const LoginServices& services, SessionTable& sessions,
           std::function<void()> before_accept);
  void start();
  // The Unix sockets stay open, for the console.
  void stop_tcp();
  // For good: this process closes its copies of the sockets.
  void stop();
  // During an upgrade, new clients wait in the sockets' queues.
  void hold(bool is_held);
  // The load has changed: perhaps this child may accept again.
  void reconsider();

private:
  bool has_waiting_client() const;
  void arm_all();
  bool expects_session_clients() const;
  bool gathers_clients() const;
  // Whether this child accepts the next client.
  enum class Turn : std::uint8_t { Now, IfOverdue, Never };
  Turn turn();
  void accept_from(std::size_t index);
  void pause(Milliseconds time);
  // There is no descriptor, memory or login slot left for another client.
  void exhausted(std::string_view cause, Milliseconds time);

  const LoginServices& services_;
  SessionTable& sessions_;
  std::function<void()> before_accept_;
  std::vector<FdEvent> events_; // by socket; not assigned if it is closed
  Timer retry_;                 // armed exactly while accepting is paused, except by hold()
  std::vector<ChildLoad> loads_;
  const int spread_; // see whose_spread_client()
  const Monotonic created_at_ = monotonic_now();
  Milliseconds pause_{}; // how long others are given who should have the client
  SpacedReports failures_{std::chrono::seconds(1)};
  bool is_held_ = false;
  bool overdue_ = false; // was paused for a while: accept one even so, since a sibling may be stuck
};

} // namespace weir::child
