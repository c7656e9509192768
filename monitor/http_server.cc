#include "monitor/http_server.h"

#include <arpa/inet.h>
#include <event2/buffer.h>
#include <sys/socket.h>

#include <algorithm>

#include "common/base/ascii.h"

namespace weir::monitor {
namespace {

constexpr std::size_t kMaxConnections = 64;
constexpr ev_ssize_t kMaxHeaderBytes = 16384;
constexpr std::chrono::seconds kConnectionTime{5};
constexpr Milliseconds kSweepPeriod{100};

// libevent clears the callbacks when it frees a connection.
bool is_finished(bufferevent* stream) {
  bufferevent_event_cb on_event = nullptr;
  bufferevent_getcb(stream, nullptr, nullptr, &on_event, nullptr);
  return on_event == nullptr;
}

} // namespace

bool is_allowed_host(std::string_view host, const std::vector<std::string>& allowed) {
  const bool is_ipv6 = host.starts_with('[') && host.ends_with(']');
  const std::string name = lower(is_ipv6 ? host.substr(1, host.size() - 2) : host);
  in6_addr address{};
  // Only a name can be made to point somewhere else, and browsers always send theirs.
  if (host.empty() || ::inet_pton(is_ipv6 ? AF_INET6 : AF_INET, name.c_str(), &address) == 1)
    return true;
  return std::ranges::any_of(allowed, [&](auto& one) { return one == "*" || lower(one) == name; });
}

HttpServer::HttpServer(EventLoop& loop, Handler handler)
    : loop_(loop), handler_(std::move(handler)), http_(evhttp_new(loop.base()), evhttp_free) {
  WEIR_CHECK(http_ != nullptr);
  evhttp_set_allowed_methods(http_.get(), EVHTTP_REQ_GET | EVHTTP_REQ_HEAD);
  evhttp_set_max_headers_size(http_.get(), kMaxHeaderBytes);
  evhttp_set_max_body_size(http_.get(), 0);
  evhttp_set_bevcb(
      http_.get(),
      [](event_base*, void* self) { return static_cast<HttpServer*>(self)->add_connection(); },
      this);
  evhttp_set_gencb(
      http_.get(),
      [](evhttp_request* request, void* self) { static_cast<HttpServer*>(self)->answer(request); },
      this);
}

void HttpServer::listen(int fd) {
  WEIR_CHECK(evhttp_accept_socket(http_.get(), fd) == 0);
}

// libevent's own timeout restarts with each byte, and it has no limit on connections.
bufferevent* HttpServer::add_connection() {
  sweep();
  bufferevent* stream = bufferevent_socket_new(loop_.base(), -1, BEV_OPT_CLOSE_ON_FREE);
  WEIR_CHECK(stream != nullptr);
  bufferevent_incref(stream);
  connections_.push_back({{stream, bufferevent_decref}, loop_.now() + kConnectionTime});
  if (!sweep_.armed()) sweep_.arm(kSweepPeriod);
  return stream;
}

void HttpServer::sweep() {
  std::erase_if(connections_, [](const Connection& one) { return is_finished(one.stream.get()); });
  while (!connections_.empty() &&
         (connections_.size() >= kMaxConnections || connections_.front().deadline <= loop_.now())) {
    ::shutdown(bufferevent_getfd(connections_.front().stream.get()), SHUT_RDWR);
    connections_.pop_front();
  }
  if (!connections_.empty()) sweep_.arm(kSweepPeriod);
}

void HttpServer::answer(evhttp_request* request) const {
  const char* path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));
  const char* accept = evhttp_find_header(evhttp_request_get_input_headers(request), "Accept");
  const char* host = evhttp_request_get_host(request);
  const HttpReply reply = handler_(host != nullptr ? host : "", path != nullptr ? path : "",
                                   accept != nullptr ? accept : "");
  evkeyvalq* headers = evhttp_request_get_output_headers(request);
  evhttp_add_header(headers, "Content-Type", reply.type);
  evhttp_add_header(headers, "Connection", "close");
  evhttp_add_header(headers, "Cache-Control", "no-store");
  evhttp_add_header(headers, "X-Content-Type-Options", "nosniff");
  evhttp_add_header(headers, "Content-Security-Policy",
                    "default-src 'none'; connect-src 'self'; script-src 'unsafe-inline'; "
                    "style-src 'unsafe-inline'; img-src data:");
  if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD)
    evbuffer_add(evhttp_request_get_output_buffer(request), reply.body.data(), reply.body.size());
  evhttp_send_reply(request, reply.code, nullptr, nullptr);
}

} // namespace weir::monitor
