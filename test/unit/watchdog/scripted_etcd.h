// A server on loopback that says what it is told to, whatever it is asked.
#pragma once

#include <arpa/inet.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/listener.h>
#include <fmt/format.h>

#include <cstdlib>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "common/base/io/event_loop.h"
#include "common/etcd/http_client.h"

namespace weir::etcd {

struct Reply {
  std::string bytes;
  bool close = false; // afterwards
};

inline std::string http(std::string_view body, int status = 200) {
  return fmt::format(
      "HTTP/1.1 {} Whatever\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{}",
      status, body.size(), body);
}
inline std::string chunk(std::string_view text) {
  return fmt::format("{:x}\r\n{}\r\n", text.size(), text);
}

class ScriptedEtcd {
public:
  explicit ScriptedEtcd(EventLoop& loop) : loop_(loop) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    listener_ =
        evconnlistener_new_bind(loop.base(), &ScriptedEtcd::on_accept, this, LEV_OPT_CLOSE_ON_FREE,
                                16, reinterpret_cast<sockaddr*>(&address), sizeof address);
    if (listener_ == nullptr) std::abort();
    socklen_t size = sizeof address;
    ::getsockname(evconnlistener_get_fd(listener_), reinterpret_cast<sockaddr*>(&address), &size);
    endpoint_ = {"127.0.0.1", ntohs(address.sin_port), false};
  }
  ~ScriptedEtcd() {
    for (bufferevent* connection : connections_) bufferevent_free(connection);
    if (listener_ != nullptr) evconnlistener_free(listener_);
  }
  ScriptedEtcd(const ScriptedEtcd&) = delete;
  ScriptedEtcd& operator=(const ScriptedEtcd&) = delete;

  const Endpoint& endpoint() const { return endpoint_; }
  // The next request gets the next reply; when there is none left, silence.
  void will_say(std::string bytes, bool close = false) {
    replies_.push_back({std::move(bytes), close});
  }
  // To all that are connected.
  void say(const std::string& bytes) {
    for (bufferevent* connection : connections_)
      bufferevent_write(connection, bytes.data(), bytes.size());
  }
  void refuse() { evconnlistener_free(std::exchange(listener_, nullptr)); }
  const std::vector<std::string>& requests() const { return requests_; }
  std::size_t accepted() const { return accepted_; }

private:
  static void on_accept(evconnlistener*, int fd, sockaddr*, int, void* self) {
    auto* server = static_cast<ScriptedEtcd*>(self);
    ++server->accepted_;
    bufferevent* connection =
        bufferevent_socket_new(server->loop_.base(), fd, BEV_OPT_CLOSE_ON_FREE);
    server->connections_.insert(connection);
    bufferevent_setcb(connection, &ScriptedEtcd::on_read, nullptr, &ScriptedEtcd::on_end, self);
    bufferevent_enable(connection, EV_READ | EV_WRITE);
  }
  static void on_end(bufferevent* connection, short, void* self) {
    static_cast<ScriptedEtcd*>(self)->connections_.erase(connection);
    bufferevent_free(connection);
  }
  static void on_read(bufferevent* connection, void* self) {
    static_cast<ScriptedEtcd*>(self)->read(connection);
  }

  void read(bufferevent* connection) {
    evbuffer* input = bufferevent_get_input(connection);
    const std::string text(reinterpret_cast<const char*>(evbuffer_pullup(input, -1)),
                           evbuffer_get_length(input));
    const std::size_t head = text.find("\r\n\r\n");
    if (head == std::string::npos) return;
    const std::size_t field = text.find("Content-Length: ");
    const std::size_t length =
        field < head ? std::strtoul(text.c_str() + field + 16, nullptr, 10) : 0;
    if (text.size() < head + 4 + length) return;
    evbuffer_drain(input, head + 4 + length);
    requests_.push_back(text.substr(0, head + 4 + length));
    if (replies_.empty()) return;
    const Reply reply = std::move(replies_.front());
    replies_.pop_front();
    bufferevent_write(connection, reply.bytes.data(), reply.bytes.size());
    if (!reply.close) return;
    if (reply.bytes.empty()) return on_end(connection, 0, this);
    bufferevent_setcb(
        connection, nullptr, [](bufferevent* it, void* server) { on_end(it, 0, server); },
        &ScriptedEtcd::on_end, this);
  }

  EventLoop& loop_;
  Endpoint endpoint_;
  evconnlistener* listener_ = nullptr;
  std::set<bufferevent*> connections_;
  std::deque<Reply> replies_;
  std::vector<std::string> requests_;
  std::size_t accepted_ = 0;
};

} // namespace weir::etcd
