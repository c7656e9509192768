#include "test/session/client.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>

namespace weir::test {
namespace {

auth::KeyCache& client_keys() {
  static auth::KeyCache keys;
  return keys;
}

} // namespace

Client::Client(Stage& stage, const msg::Parameters& parameters)
    : stage_(stage), socket_(connect_to(stage.proxy_address())) {
  if (stage.client_tls() != nullptr) {
    send(msg::ssl_request());
    stage_.run_until([this] {
      socket_.transfer();
      return socket_.take_byte() == 'S';
    });
    socket_.connect_tls(stage.client_tls());
  }
  log_in(parameters);
}

void Client::log_in(msg::Parameters parameters) {
  parameters.insert(parameters.end(), {{"user", kUser}, {"database", "app"}});
  send(msg::startup(parameters));
  auth::ScramClient scram(auth::Secret::from_plain("scram secret"), client_keys());
  while (const std::optional<Message> message = read()) {
    if (message->tag == 'R') authenticate(scram, *message);
    if (message->tag == 'K') cancel_key_ = message->body;
    if (message->tag == 'E') login_errors_.push_back(*message);
    is_logged_in_ = message->tag == 'Z';
    if (is_logged_in_) return;
  }
}

void Client::authenticate(auth::ScramClient& scram, const Message& request) {
  constexpr std::uint32_t kSasl = 10;
  constexpr std::uint32_t kSaslContinue = 11;
  const std::uint32_t code = int32_at(request.body, 0);
  if (code == kSasl) {
    const std::string first = scram.first();
    send(msg::tagged('p',
                     msg::cstring(auth::kScramMechanism) + msg::int32(std::ssize(first)) + first));
  } else if (code == kSaslContinue) {
    send(msg::tagged('p', scram.final(request.body.substr(sizeof code)).value()));
  }
}

std::optional<Message> Client::poll() {
  if (auto message = socket_.take_message()) return message;
  socket_.transfer();
  return socket_.take_message();
}

std::optional<Message> Client::read() {
  std::optional<Message> message;
  stage_.run_until([&] {
    message = poll();
    return message || is_closed();
  });
  return message;
}

std::string Client::read_reply() {
  std::vector<Message> messages;
  while (messages.empty() || messages.back().tag != 'Z') {
    const std::optional<Message> message = read();
    if (!message) break;
    if (message->tag != 'N' && message->tag != 'S') messages.push_back(*message);
  }
  return outline(messages);
}

std::string Client::query(std::string_view sql) {
  send(msg::query(sql));
  return read_reply();
}

int Client::node_of_read() {
  stage_.network().clear_trace();
  EXPECT_EQ(query(kPlainRead), "T D:row 1 C:SELECT 1 Z:I");
  const std::vector<int> nodes = stage_.network().nodes_of(kPlainRead);
  return nodes.empty() ? -1 : nodes.back();
}

void Client::cancel() {
  if (cancel_key_.empty()) return;
  const std::uint32_t pid = int32_at(cancel_key_, 0);
  cancel_sockets_.emplace_back(connect_to(stage_.proxy_address()))
      .send(msg::cancel_request(pid, cancel_key_.substr(sizeof pid)));
}

void warm_up(Stage& stage, std::set<int> standbys) {
  constexpr int kMostClients = 50;
  for (int i = 0; i < kMostClients && !standbys.empty(); ++i) {
    standbys.erase(Client(stage).node_of_read());
    stage.run_for(std::chrono::milliseconds(50));
  }
  ASSERT_EQ(standbys, std::set<int>{});
  stage.network().clear_trace();
  stage.proxy().take_events();
}

} // namespace weir::test
