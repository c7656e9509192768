// A read-only HTTP server: one request per connection, within limits of size, time and number.
#pragma once

#include <event2/bufferevent.h>
#include <event2/http.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/io/event.h"

namespace weir::monitor {

struct HttpReply {
  int code = HTTP_OK;
  std::string body;
  const char* type = "text/plain; charset=utf-8";
};

// `host` is without its port, and empty if the request has none.
bool is_allowed_host(std::string_view host, const std::vector<std::string>& allowed);

class HttpServer {
public:
  using Handler = std::function<HttpReply(std::string_view host, std::string_view path,
                                          std::string_view accept)>;

  HttpServer(EventLoop& loop, Handler handler);
  // Takes over a listening socket.
  void listen(int fd);

private:
  struct Connection {
    std::unique_ptr<bufferevent, int (*)(bufferevent*)> stream; // one reference to it
    Monotonic deadline;
  };

  bufferevent* add_connection();
  void sweep();
  void answer(evhttp_request* request) const;

  EventLoop& loop_;
  Handler handler_;
  std::unique_ptr<evhttp, void (*)(evhttp*)> http_;
  std::deque<Connection> connections_; // oldest first
  Timer sweep_{loop_, [this] { sweep(); }};
};

} // namespace weir::monitor
