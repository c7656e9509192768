// One connection from pgweir to a real server, relayed message by message under the virtual clock.
// A message takes the node's delay in each direction, and the server takes no time at all: the
// clock stands still until it has answered.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "test/session/owed_replies.h"
#include "test/session/real_servers.h"
#include "test/session/virtual_clock.h"
#include "test/session/wire_socket.h"

namespace weir::test {

enum class Direction { ToServer, ToProxy };
enum class Opener { Child, OtherRole };

// The way to one node, which its links share.
struct Route {
  int node = 0;
  Time delay{100};
  Time frozen_until{0};
  SSL_CTX* tls = nullptr; // ends at the link; without it, requests for TLS are declined
};

class Link {
public:
  // Is called before each delivery, and may cut or stall any link.
  using Observer = std::function<void(Link&, Direction, const Message&)>;

  Link(const VirtualClock& clock, RealServers& servers, const Route& route, Opener opener,
       UniqueFd from_proxy);

  int node() const { return route_.node; }
  Opener opener() const { return opener_; }
  const std::string& user() const { return user_; }
  std::uint32_t pid() const { return pid_; }
  // Of the server's last ReadyForQuery.
  char status() const { return status_; }
  bool has_ended() const { return has_ended_; }

  // Ends both sides now. The messages under way are lost.
  void cut();
  // The same after the error of pg_terminate_backend().
  void terminate();
  void stall(Time duration) { stalled_until_ = clock_.now() + duration; }
  // A health check takes the server milliseconds. While this is on, a check that has run since this
  // call gets the same reply again without reaching the server.
  void repeat_checks(bool on);

  // For VirtualNetwork.
  std::array<pollfd, 2> interest() const { return {proxy_.interest(), server_.interest()}; }
  void read_proxy();
  void read_server();
  Time next_delivery() const;
  void deliver(const Observer& observer);
  // Waits, in real time, until the server has nothing more to send or is blocked.
  void await_replies();
  // The server process to which this link has delivered a cancel request, once; otherwise 0.
  std::uint32_t take_canceled_pid() { return std::exchange(canceled_pid_, 0); }
  // A cancel request has reached the process, so a blocked statement now fails.
  void on_canceled();

private:
  struct Packet {
    Time due;
    std::optional<Message> message; // nothing: the end of the connection
    bool is_observed = false;
  };

  bool is_stalled() const { return std::max(stalled_until_, route_.frozen_until) > clock_.now(); }
  void deliver(Direction direction, const Observer& observer);
  void send_to_server(const Message& message);
  bool repeat_reply(const Message& request);
  void answer_tls_request();
  bool wait_for_server(int milliseconds);

  const VirtualClock& clock_;
  RealServers& servers_;
  const Route& route_;
  const Opener opener_;
  WireSocket proxy_;
  WireSocket server_;
  std::deque<Packet> to_server_;
  std::deque<Packet> to_proxy_;
  OwedReplies owed_;
  std::map<std::size_t, std::vector<Message>> check_replies_;
  std::vector<Message>* recorded_reply_ = nullptr; // until its ReadyForQuery
  Time stalled_until_{0};
  std::string user_;
  std::uint32_t pid_ = 0;
  std::uint32_t canceled_pid_ = 0;
  char status_ = 'I';
  bool has_startup_packet_ = false; // from pgweir; all later messages have a tag
  bool repeats_checks_ = false;
  bool has_ended_ = false;
};

} // namespace weir::test
