// One connection of an operator: logs in, then one command after the other. Nothing that it sends,
// or does not send or take, holds up anybody else.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/io/stream.h"
#include "pcp/command_runner.h"
#include "pcp/messages/pcp_protocol.h"

namespace weir::pcp {

class PcpSession final : public StreamHandler {
public:
  static constexpr std::string_view kLocal = "[local]";
  // PEER: its address, or kLocal by a Unix socket. GONE is called once, when the connection has
  // ended; the session may be destroyed after that turn.
  PcpSession(EventLoop& loop, UniqueFd fd, std::string peer, CommandRunner& commands,
             std::function<void(PcpSession&)> gone);

  // Has shown no password yet: it goes first when others need the room.
  bool logging_in() const { return state_ == State::LoggingIn; }
  // Has logged in and asks for nothing.
  bool idle() const { return state_ == State::Ready && stream_.pending() == 0; }
  Monotonic active_at() const { return active_at_; }
  const std::string& peer() const { return peer_; }
  bool local() const { return peer_ == kLocal; }
  void end();
  // An idle one is told why it has to go.
  void make_room();
  // The parent has answered somebody.
  void look_for_outcome();

  void on_readable() override;
  void on_drained() override;

private:
  // Refusing: a wrong password is answered after a while. Awaiting: the parent's answer. Closing:
  // the last words are on their way.
  enum class State { LoggingIn, Refusing, Ready, Awaiting, Closing, Ended };

  void process();
  void handle(const Packet& packet);
  void handle_login(const Request& request);
  void run(const Request& request);
  void carry_out(const CommandRunner::Outcome& outcome);
  bool knows_password(const Request& login) const;
  void send(std::string_view packets);
  // Last words, then the end.
  void dismiss(std::string message, std::string detail);
  void on_time();
  bool takes_packets() const {
    return (state_ == State::LoggingIn || state_ == State::Ready) && stream_.pending() == 0;
  }

  CommandRunner& commands_;
  std::function<void(PcpSession&)> gone_;
  std::string peer_;
  Stream stream_;
  Timer timer_;
  State state_ = State::LoggingIn;
  Monotonic active_at_ = monotonic_now();
  std::array<std::byte, kLongestRequest + 1> input_{};
  std::size_t filled_ = 0;
  std::string salt_; // empty: none was asked for, or it was used
  std::string user_;
  Request request_; // Awaiting: whose outcome
  CommandRunner::Ticket ticket_;
};

} // namespace weir::pcp
