// HTTP/1.1 requests to etcd or Patroni, plain or over TLS, each with a deadline of its own.
// Connections are kept and used again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/io/host_resolver.h"
#include "common/base/result.h"
#include "common/etcd/trust.h"

namespace weir::etcd {

struct Endpoint {
  std::string host;
  int port = 0;
  bool tls = false;

  auto operator<=>(const Endpoint&) const = default;
  std::string url() const; // "https://host:port"
};
// "http://host:port", "https://host:port" or "host:port" (then TLS is as given); an IPv6 address
// stands in brackets.
Result<Endpoint> parse_endpoint(std::string_view text, bool tls = false);

struct HttpRequest {
  std::string path;
  std::string body{}; // empty: GET, else POST of JSON
  std::string authorization{};
  Milliseconds limit{1000}; // from now to the last byte of the answer; 0: none
  // Pieces of the answer as they come, which are then no part of it. Must not destroy the client.
  std::function<void(std::string_view)> on_piece{};
};

struct HttpAnswer {
  enum class End : std::uint8_t {
    Answered,
    NotSent, // the server has not seen the request
    Unknown, // it may have, and may have done what was asked
  };
  End end = End::Answered;
  int status = 0;
  std::string body;
  std::string cluster; // X-Etcd-Cluster-Id
  std::string problem; // in words, if it was not answered
};

class HttpClient {
public:
  using Done = std::function<void(HttpAnswer)>;
  using Id = std::uint64_t;

  // `longest_body` also limits all pieces of a stream together.
  explicit HttpClient(EventLoop& loop, std::size_t longest_body = 8U << 20U);
  // Requests that are under way are dropped, and nobody is told.
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  // For new connections. With CHECK_NAMES a certificate must also be that of the host; one of the
  // watchdog's own authority proves enough.
  void use_tls(TlsContext context, bool check_names);
  // DONE is called once and never before this returns. It may destroy the client.
  Id call(const Endpoint& endpoint, HttpRequest request, Done done);
  // DONE will not be called.
  void cancel(Id id);
  // Closes what is idle: that server may be another one by now.
  void forget(const Endpoint& endpoint);

private:
  struct Connection;
  struct Call;
  static constexpr std::size_t kMostIdle = 4; // connections to one endpoint

  std::unique_ptr<Connection> connect(const Endpoint& endpoint, std::string& problem);
  void start(Call& call);
  void end(Id id, HttpAnswer answer);
  void end_later(Id id, HttpAnswer answer);

  EventLoop& loop_;
  const std::size_t longest_body_;
  HostResolver resolver_;
  TlsContext tls_;
  bool check_names_ = false;
  Id last_ = 0;
  std::map<Id, std::unique_ptr<Call>> calls_;
  std::map<Endpoint, std::vector<std::unique_ptr<Connection>>> idle_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

} // namespace weir::etcd
