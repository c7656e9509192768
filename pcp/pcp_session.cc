#include "pcp/pcp_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <span>
#include <utility>

#include "common/auth/pcp_users.h"
#include "common/auth/scram.h"
#include "common/base/log.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "pcp/messages/credentials.h"

namespace weir::pcp {
namespace {

constexpr std::chrono::seconds kRefusalDelay{1};   // for those who try passwords
constexpr std::chrono::seconds kDrainPatience{60}; // with who does not read its answer
constexpr std::uint32_t kSaltLength = 4;

// Without zeros: old clients may take it for a text.
std::string new_salt() {
  std::string salt;
  while (salt.size() < kSaltLength) {
    const auto byte = static_cast<char>(secure_random_u32() & 0xffU);
    if (byte != '\0') salt += byte;
  }
  return salt;
}

// The tool that sends a request which changes something. Nothing for other requests.
std::optional<std::string> logged_action(const Request& request) {
  const auto on_node = [&request](std::string_view tool) {
    return fmt::format("{} -n {}", tool, request.id);
  };
  const std::string switchover = request.letter == 's' ? " --switchover" : "";
  const std::string scope = request.letter == 'c' ? " -s cluster" : "";
  switch (request.command) {
  case Command::AttachNode: return on_node("pcp_attach_node");
  case Command::DetachNode: return on_node("pcp_detach_node");
  case Command::DetachGracefully: return on_node("pcp_detach_node -g");
  case Command::PromoteNode: return on_node("pcp_promote_node") + switchover;
  case Command::PromoteGracefully: return on_node("pcp_promote_node -g") + switchover;
  case Command::RecoverNode: return on_node("pcp_recovery_node");
  case Command::Stop: return "pcp_stop_pgpool";
  case Command::StopCluster: return "pcp_stop_pgpool -s cluster";
  case Command::ReloadConfig: return "pcp_reload_config" + scope;
  case Command::RotateLog: return "pcp_log_rotate" + scope;
  default: return std::nullopt;
  }
}

} // namespace

PcpSession::PcpSession(EventLoop& loop, UniqueFd fd, std::string peer, CommandRunner& commands,
                       std::function<void(PcpSession&)> gone)
    : commands_(commands), gone_(std::move(gone)), peer_(std::move(peer)),
      stream_(loop, std::move(fd), *this) {
  timer_.set(loop, [this] { on_time(); });
  if (commands.config().authentication_timeout > 0)
    timer_.arm(std::chrono::seconds(commands.config().authentication_timeout));
}

void PcpSession::end() {
  if (state_ == State::Ended) return;
  state_ = State::Ended;
  timer_.release();
  stream_.discard_input();
  stream_.close();
  gone_(*this);
}

void PcpSession::make_room() {
  dismiss("terminating PCP connection because the connection limit is reached",
          "this connection had been idle longest");
}

void PcpSession::on_readable() {
  const auto read = stream_.read(std::span(input_).subspan(filled_));
  if (read.outcome == Stream::Outcome::WouldBlock) return;
  if (read.outcome != Stream::Outcome::Data) return end();
  filled_ += read.count;
  active_at_ = monotonic_now();
  process();
}

void PcpSession::on_drained() {
  if (state_ == State::Closing) return end();
  if (state_ != State::LoggingIn) timer_.disarm();
  process();
}

void PcpSession::process() {
  while (takes_packets()) {
    const NextPacket next = next_packet(std::span(input_).first(filled_), kLongestRequest);
    if (next.kind == NextPacket::Kind::Violation)
      return dismiss("invalid PCP packet", fmt::format("incorrect packet length ({})",
                                                       static_cast<std::int32_t>(next.length)));
    if (next.kind == NextPacket::Kind::More) break;
    handle(next.packet);
    if (state_ == State::Ended) return;
    std::memmove(input_.data(), input_.data() + next.size, filled_ - next.size);
    filled_ -= next.size;
  }
  if (takes_packets()) {
    stream_.resume_reading();
  } else {
    stream_.pause_reading();
  }
}

void PcpSession::handle(const Packet& packet) {
  const auto request = parse_request(packet);
  if (!request) {
    const bool printable = packet.letter > ' ' && packet.letter < '\x7f';
    return dismiss("invalid PCP packet",
                   printable
                       ? fmt::format("unknown or malformed packet of type \"{}\"", packet.letter)
                       : "unknown packet type");
  }
  if (request->command == Command::Disconnect) return end();
  if (request->command == Command::AskSalt) {
    salt_ = new_salt();
    return send(raw_packet(answer_letter(Command::AskSalt), salt_));
  }
  if (request->command == Command::Login) return handle_login(*request);
  if (state_ != State::Ready)
    return dismiss("authentication failed for new PCP connection", "connection not authorized");
  if (request->command != Command::Nothing) run(*request);
}

void PcpSession::handle_login(const Request& request) {
  const bool welcome = knows_password(request);
  salt_.clear();
  user_ = request.first;
  if (!welcome) {
    log::warning("PCP: login of user \"{}\" from {} failed", request.first, peer_);
    state_ = State::Refusing;
    timer_.arm(kRefusalDelay);
    return;
  }
  timer_.disarm();
  state_ = State::Ready;
  if (commands_.config().log_pcp_processes)
    log::info("PCP: user \"{}\" has logged in from {}", user_, peer_);
  send(text_packet(answer_letter(Command::Login), {"AuthenticationOK"}));
}

bool PcpSession::knows_password(const Request& login) const {
  if (salt_.empty() || login.first.empty()) return false;
  const auto hash = auth::pcp_hash_of(commands_.users(), login.first);
  const auto expected = hash ? login_digest(*hash, login.first, salt_) : std::nullopt;
  return expected && auth::same_secret(*expected, login.second);
}

void PcpSession::run(const Request& request) {
  request_ = request;
  if (const auto action = logged_action(request))
    log::info("{} at {} over PCP runs: {}", user_, peer_, *action);
  carry_out(commands_.run(request, user_));
}

void PcpSession::carry_out(const CommandRunner::Outcome& outcome) {
  if (outcome.awaits) {
    ticket_ = *outcome.awaits;
    state_ = State::Awaiting;
  } else {
    send(outcome.answer);
  }
  if (outcome.signal != 0) commands_.signal_parent(outcome.signal);
}

void PcpSession::look_for_outcome() {
  if (state_ != State::Awaiting) return;
  const auto outcome = commands_.resume(request_, ticket_);
  if (!outcome) return;
  state_ = State::Ready;
  carry_out(*outcome);
  if (!outcome->awaits) process();
}

void PcpSession::send(std::string_view packets) {
  stream_.write(packets);
  if (stream_.pending() > 0 && state_ != State::LoggingIn) timer_.arm(kDrainPatience);
}

void PcpSession::dismiss(std::string message, std::string detail) {
  state_ = State::Closing;
  send(error_packet(make_fatal(sqlstate::kInternalError, std::move(message), std::move(detail))));
  if (stream_.pending() == 0) end();
}

void PcpSession::on_time() {
  if (state_ == State::Refusing)
    return dismiss(fmt::format("authentication failed for user \"{}\"", user_),
                   "username and/or password does not match");
  end();
}

} // namespace weir::pcp
