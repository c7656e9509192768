#include "test/session/link.h"

#include <sys/socket.h>

#include <algorithm>
#include <stdexcept>

namespace weir::test {
namespace {

constexpr std::uint32_t kCancelRequest = 80877102;
constexpr std::uint32_t kTlsRequest = 80877103;
constexpr std::uint32_t kGssRequest = 80877104;
constexpr int kPatienceMs = std::chrono::milliseconds(kPatience).count();

bool is_request(const Message& message, std::uint32_t code) {
  return message.tag == '\0' && int32_at(message.body, 0) == code;
}

std::string user_of(const Message& startup) {
  const std::string key = msg::cstring("user");
  return &startup.body.at(startup.body.find(key) + key.size());
}

} // namespace

Link::Link(const VirtualClock& clock, RealServers& servers, const Route& route, Opener opener,
           UniqueFd from_proxy)
    : clock_(clock), servers_(servers), route_(route), opener_(opener),
      proxy_(std::move(from_proxy)) {}

void Link::read_proxy() {
  if (!proxy_.is_open()) return;
  proxy_.transfer();
  const Time due = clock_.now() + route_.delay;
  while (auto message = has_startup_packet_ ? proxy_.take_message() : proxy_.take_untagged()) {
    if (is_request(*message, kGssRequest)) {
      proxy_.send("N");
      continue;
    }
    has_startup_packet_ = !is_request(*message, kTlsRequest);
    to_server_.push_back({due, std::move(message)});
  }
  if (!proxy_.is_open()) to_server_.push_back({due, std::nullopt});
}

void Link::read_server() {
  if (!server_.is_open()) return;
  server_.transfer();
  const Time due = clock_.now() + route_.delay;
  while (auto message = server_.take_message()) {
    owed_.on_reply(*message);
    if (message->tag == 'K') pid_ = int32_at(message->body, 0);
    if (recorded_reply_ != nullptr) recorded_reply_->push_back(*message);
    if (message->tag == 'Z') {
      status_ = message->body.at(0);
      recorded_reply_ = nullptr;
    }
    to_proxy_.push_back({due, std::move(message)});
  }
  if (!server_.is_open()) to_proxy_.push_back({due, std::nullopt});
}

Time Link::next_delivery() const {
  const Time due = std::min(to_server_.empty() ? kNever : to_server_.front().due,
                            to_proxy_.empty() ? kNever : to_proxy_.front().due);
  return std::max({due, stalled_until_, route_.frozen_until});
}

void Link::deliver(const Observer& observer) {
  deliver(Direction::ToProxy, observer);
  deliver(Direction::ToServer, observer);
  proxy_.flush();
  server_.flush();
}

void Link::deliver(Direction direction, const Observer& observer) {
  std::deque<Packet>& queue = direction == Direction::ToServer ? to_server_ : to_proxy_;
  while (!queue.empty() && queue.front().due <= clock_.now() && !is_stalled()) {
    if (!queue.front().message) return cut();
    const Message message = *queue.front().message;
    if (!std::exchange(queue.front().is_observed, true)) {
      observer(*this, direction, message);
      continue; // it may have emptied the queue
    }
    queue.pop_front();
    if (direction == Direction::ToProxy) {
      proxy_.append(encode(message));
    } else if (is_request(message, kTlsRequest)) {
      answer_tls_request();
    } else if (!repeat_reply(message)) {
      send_to_server(message);
    }
  }
}

void Link::repeat_checks(bool on) {
  repeats_checks_ = on;
  recorded_reply_ = nullptr;
  check_replies_.clear();
}

bool Link::repeat_reply(const Message& request) {
  const bool is_check = opener_ != Opener::Child && request.tag == 'Q';
  if (!is_check || !repeats_checks_ || owed_.any()) return false;
  // The text of a check contains times, so only its length repeats.
  const auto [known, is_new] = check_replies_.try_emplace(request.body.size());
  if (is_new) recorded_reply_ = &known->second;
  for (const Message& reply : known->second)
    to_proxy_.push_back({clock_.now() + route_.delay, reply});
  return !is_new;
}

void Link::answer_tls_request() {
  proxy_.send(route_.tls != nullptr ? "S" : "N");
  if (route_.tls != nullptr) proxy_.accept_tls(route_.tls);
}

void Link::send_to_server(const Message& message) {
  if (message.tag == '\0') {
    server_ = WireSocket(connect_to({"", servers_.port(node())}));
    if (is_request(message, kCancelRequest)) {
      canceled_pid_ = int32_at(message.body, sizeof kCancelRequest);
    } else {
      user_ = user_of(message);
    }
  }
  servers_.before_request(node());
  owed_.on_request(message);
  server_.append(encode(message));
}

bool Link::wait_for_server(int milliseconds) {
  pollfd interest = server_.interest();
  if (::poll(&interest, 1, milliseconds) == 0) return false;
  read_server();
  return true;
}

void Link::await_replies() {
  // Most replies arrive sooner, which saves asking the server about its process.
  constexpr int kLookEveryMs = 5;
  int silent_ms = 0;
  while (server_.is_open() && owed_.any()) {
    if (wait_for_server(kLookEveryMs)) continue;
    if (pid_ != 0 && servers_.is_blocked(node(), pid_)) return;
    silent_ms += kLookEveryMs;
    if (silent_ms > kPatienceMs) throw std::runtime_error("a server does not answer");
  }
}

void Link::on_canceled() {
  if (server_.is_open() && owed_.any()) wait_for_server(kPatienceMs);
}

void Link::cut() {
  has_ended_ = true;
  proxy_.flush();
  server_.flush();
  proxy_.close();
  await_replies();
  if (server_.is_open() && owed_.any()) servers_.terminate(node(), pid_);
  // The server closes its side last, when its transaction has ended and its locks are free.
  ::shutdown(server_.interest().fd, SHUT_WR);
  while (server_.is_open() && wait_for_server(kPatienceMs)) {
  }
  to_server_.clear();
  to_proxy_.clear();
}

void Link::terminate() {
  using namespace std::string_view_literals;
  server_.flush();
  await_replies();
  const bool overtakes_close = std::ranges::any_of(
      to_proxy_, [](const Packet& packet) { return packet.message && packet.message->tag == '3'; });
  if (overtakes_close) {
    // A CloseComplete ends a prelude, and the server has run what follows. Its own error could not
    // arrive first, but that of PgBouncer can.
    proxy_.send(msg::tagged('E', "SFATAL\0C08P01\0Mserver conn crashed?\0\0"sv));
  } else if (!user_.empty()) { // before the startup packet there is no process to terminate
    proxy_.send(msg::tagged('E', "SFATAL\0VFATAL\0C57P01\0Mterminating connection due to "
                                 "administrator command\0\0"sv));
  }
  cut();
}

} // namespace weir::test
