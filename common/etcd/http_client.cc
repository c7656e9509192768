#include "common/etcd/http_client.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cstring>
#include <optional>
#include <utility>

#include "common/base/address.h"
#include "common/base/io/stream.h"

namespace weir::etcd {
namespace {

constexpr ev_ssize_t kLongestHeaders = 16 << 10;
constexpr timeval kNever{7 * 86400, 0}; // the library's own time limits: there are ours

std::string_view error_words(evhttp_request_error error) {
  switch (error) {
  case EVREQ_HTTP_TIMEOUT: return "timed out";
  case EVREQ_HTTP_EOF: return "closed the connection";
  case EVREQ_HTTP_INVALID_HEADER: return "sent an invalid HTTP response";
  case EVREQ_HTTP_BUFFER_ERROR: return "had a connection error";
  case EVREQ_HTTP_REQUEST_CANCEL: return "did not answer before the request was canceled";
  case EVREQ_HTTP_DATA_TOO_LONG: return "sent a response that is too large";
  }
  return "failed";
}

std::string host_and_port(const Endpoint& endpoint) {
  const bool six = endpoint.host.find(':') != std::string::npos;
  return six ? fmt::format("[{}]:{}", endpoint.host, endpoint.port)
             : fmt::format("{}:{}", endpoint.host, endpoint.port);
}

} // namespace

std::string Endpoint::url() const {
  return (tls ? "https://" : "http://") + host_and_port(*this);
}

Result<Endpoint> parse_endpoint(std::string_view text, bool tls) {
  const auto refuse = [text] {
    return invalid_setting(fmt::format("\"{}\" is not a valid etcd endpoint", text.substr(0, 100)),
                           "Use host:port or https://host:port.");
  };
  const bool has_scheme = text.starts_with("https://") || text.starts_with("http://");
  const std::string url = fmt::format("{}{}", has_scheme ? "" : "//", text);
  const std::unique_ptr<evhttp_uri, decltype(&evhttp_uri_free)> uri(evhttp_uri_parse(url.c_str()),
                                                                    &evhttp_uri_free);
  if (!uri || evhttp_uri_get_port(uri.get()) <= 0) return refuse();
  std::string host = evhttp_uri_get_host(uri.get());
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  const bool has_more = std::strlen(evhttp_uri_get_path(uri.get())) > 1 ||
                        text.find_first_of("@?#") != std::string_view::npos;
  if (has_more || !is_host(host)) return refuse();
  return Endpoint{host, static_cast<std::uint16_t>(evhttp_uri_get_port(uri.get())),
                  has_scheme ? text.starts_with("https") : tls};
}

struct HttpClient::Connection {
  explicit Connection(evhttp_connection* it) : http(it) {
    evhttp_connection_set_closecb(
        http, [](evhttp_connection*, void* self) { static_cast<Connection*>(self)->closed = true; },
        this);
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    evhttp_connection_set_closecb(http, nullptr, nullptr);
    evhttp_connection_free(http);
  }
  // The connect has failed, or was still under way when the request ended.
  bool never_connected(const HttpAnswer& answer) const {
    if (answer.end != HttpAnswer::End::Unknown) return answer.end == HttpAnswer::End::NotSent;
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    return !closed && getpeername(bufferevent_getfd(evhttp_connection_get_bufferevent(http)),
                                  reinterpret_cast<sockaddr*>(&peer), &size) != 0;
  }
  evhttp_connection* http;
  std::string address;
  bool closed = false; // the library would try again with what is left of the TLS session
};

struct HttpClient::Call {
  Call(HttpClient& owner, Id number, Endpoint where, HttpRequest what, Done whom)
      : client(&owner), id(number), endpoint(std::move(where)), request(std::move(what)),
        done(std::move(whom)) {}
  HttpClient* client;
  Id id;
  Endpoint endpoint;
  HttpRequest request;
  Done done;
  std::unique_ptr<Connection> connection;
  Timer limit;
  Timer resolving;
  Monotonic began = monotonic_now();
  std::optional<evhttp_request_error> error;
  std::size_t failed_addresses = 0;

  static void on_answer(evhttp_request* request, void* argument) noexcept;
  static void on_piece(evhttp_request* request, void* argument) noexcept;
};

HttpClient::HttpClient(EventLoop& loop, std::size_t longest_body)
    : loop_(loop), longest_body_(longest_body), resolver_(loop) {}

HttpClient::~HttpClient() {
  *alive_ = false;
}

void HttpClient::use_tls(TlsContext context, bool check_names) {
  tls_ = std::move(context);
  check_names_ = check_names;
  idle_.clear();
}

void HttpClient::forget(const Endpoint& endpoint) {
  idle_.erase(endpoint);
}

std::unique_ptr<HttpClient::Connection> HttpClient::connect(const Endpoint& endpoint,
                                                            std::string& problem) {
  const std::string address = resolver_.address(endpoint.host);
  if (address.empty()) {
    problem = "has a host name that could not be resolved";
    return nullptr;
  }
  bufferevent* stream = nullptr;
  if (!endpoint.tls) {
    stream = bufferevent_socket_new(loop_.base(), -1, BEV_OPT_CLOSE_ON_FREE);
  } else if (tls_ == nullptr) {
    problem = "requires TLS, which is not configured";
    return nullptr;
  } else if (SSL* ssl = SSL_new(tls_.get())) {
    // Patroni ends a reply by closing the connection, possibly without a TLS alert.
    SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
    if (!is_ip_literal(endpoint.host)) SSL_set_tlsext_host_name(ssl, endpoint.host.c_str());
    if (check_names_ && is_ip_literal(endpoint.host))
      X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), endpoint.host.c_str());
    if (check_names_ && !is_ip_literal(endpoint.host)) SSL_set1_host(ssl, endpoint.host.c_str());
    stream = bufferevent_openssl_socket_new(loop_.base(), -1, ssl, BUFFEREVENT_SSL_CONNECTING,
                                            BEV_OPT_CLOSE_ON_FREE);
    if (stream == nullptr) SSL_free(ssl);
  }
  evhttp_connection* http = nullptr;
  if (stream != nullptr) {
    http = evhttp_connection_base_bufferevent_new(loop_.base(), nullptr, stream, address.c_str(),
                                                  static_cast<std::uint16_t>(endpoint.port));
    if (http == nullptr) bufferevent_free(stream);
  }
  if (http == nullptr) {
    problem = "could not be contacted: out of memory";
    return nullptr;
  }
  evhttp_connection_set_timeout_tv(http, &kNever);
  evhttp_connection_set_max_headers_size(http, kLongestHeaders);
  evhttp_connection_set_max_body_size(http, static_cast<ev_ssize_t>(longest_body_));
  auto connection = std::make_unique<Connection>(http);
  connection->address = address;
  return connection;
}

HttpClient::Id HttpClient::call(const Endpoint& endpoint, HttpRequest request, Done done) {
  const Id id = ++last_;
  auto owned = std::make_unique<Call>(*this, id, endpoint, std::move(request), std::move(done));
  Call& call = *owned;
  calls_.emplace(id, std::move(owned));
  if (call.request.limit.count() > 0) {
    call.limit.set(loop_, [this, id] {
      end(id, {HttpAnswer::End::Unknown, 0, {}, {}, "did not answer in time"});
    });
    call.limit.arm(call.request.limit);
  }
  start(call);
  return id;
}

void HttpClient::start(Call& call) {
  // Most of the time limit is left for the caller's other endpoints.
  const Milliseconds patience = std::max(call.request.limit / 4, Milliseconds(50));
  if (resolver_.pending(call.endpoint.host) && monotonic_now() - call.began < patience) {
    call.resolving.set(loop_, [this, &call] { start(call); });
    return call.resolving.arm(Milliseconds(2));
  }
  auto& idle = idle_[call.endpoint];
  while (!idle.empty() && call.connection == nullptr) {
    if (!idle.back()->closed) call.connection = std::move(idle.back());
    idle.pop_back();
  }
  std::string problem;
  if (call.connection == nullptr) call.connection = connect(call.endpoint, problem);
  if (call.connection == nullptr)
    return end_later(call.id, {HttpAnswer::End::NotSent, 0, {}, {}, std::move(problem)});
  evhttp_request* request = evhttp_request_new(&Call::on_answer, &call);
  if (request == nullptr)
    return end_later(
        call.id, {HttpAnswer::End::NotSent, 0, {}, {}, "could not be contacted: out of memory"});
  evhttp_request_set_error_cb(
      request, [](evhttp_request_error error, void* it) { static_cast<Call*>(it)->error = error; });
  if (call.request.on_piece != nullptr) evhttp_request_set_chunked_cb(request, &Call::on_piece);
  evkeyvalq* headers = evhttp_request_get_output_headers(request);
  evhttp_add_header(headers, "Host", host_and_port(call.endpoint).c_str());
  if (!call.request.authorization.empty())
    evhttp_add_header(headers, "Authorization", call.request.authorization.c_str());
  const bool post = !call.request.body.empty();
  if (post) {
    evhttp_add_header(headers, "Content-Type", "application/json");
    evbuffer_add(evhttp_request_get_output_buffer(request), call.request.body.data(),
                 call.request.body.size());
  }
  bufferevent* stream = evhttp_connection_get_bufferevent(call.connection->http);
  // It owns the request from now on, also if it fails.
  if (evhttp_make_request(call.connection->http, request, post ? EVHTTP_REQ_POST : EVHTTP_REQ_GET,
                          call.request.path.c_str()) != 0) {
    return end_later(call.id, {HttpAnswer::End::NotSent, 0, {}, {}, "is unreachable"});
  }
  // Over TLS the body is a write of its own, which Nagle's algorithm would delay by 40 ms.
  set_tcp_options(bufferevent_getfd(stream));
}

void HttpClient::Call::on_piece(evhttp_request* request, void* argument) noexcept {
  auto* call = static_cast<Call*>(argument);
  evbuffer* input = evhttp_request_get_input_buffer(request);
  const std::size_t size = evbuffer_get_length(input);
  const auto* text = reinterpret_cast<const char*>(evbuffer_pullup(input, -1));
  if (size > 0 && text != nullptr && call->request.on_piece != nullptr)
    call->request.on_piece({text, size});
}

void HttpClient::Call::on_answer(evhttp_request* request, void* argument) noexcept {
  auto* call = static_cast<Call*>(argument);
  HttpAnswer answer;
  const int status = request == nullptr ? 0 : evhttp_request_get_response_code(request);
  if (status == 0 || call->error) {
    // Without an error of the request there was no connection on which it could have gone.
    answer.end = call->error ? HttpAnswer::End::Unknown : HttpAnswer::End::NotSent;
    answer.problem = call->error ? error_words(*call->error) : "is unreachable";
    bufferevent* stream = evhttp_connection_get_bufferevent(call->connection->http);
    // A connection that fails below TLS leaves a code too, but one without a reason.
    while (const unsigned long tls = bufferevent_get_openssl_error(stream)) {
      if (const char* reason = ERR_reason_error_string(tls);
          reason && ERR_GET_LIB(tls) == ERR_LIB_SSL)
        answer.problem = fmt::format("failed the TLS handshake ({})", reason);
    }
    call->connection->closed = true;
    return call->client->end_later(call->id, std::move(answer));
  }
  answer.status = status;
  evbuffer* input = evhttp_request_get_input_buffer(request);
  answer.body.resize(evbuffer_get_length(input));
  evbuffer_copyout(input, answer.body.data(), answer.body.size());
  if (const char* cluster =
          evhttp_find_header(evhttp_request_get_input_headers(request), "X-Etcd-Cluster-Id"))
    answer.cluster = cluster;
  call->client->end_later(call->id, std::move(answer));
}

// The library still uses the connection when it calls back.
void HttpClient::end_later(Id id, HttpAnswer answer) {
  loop_.defer([this, alive = alive_, id, answer = std::move(answer)]() mutable {
    if (*alive) end(id, std::move(answer));
  });
}

void HttpClient::end(Id id, HttpAnswer answer) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  if (Call& it = *found->second;
      it.connection != nullptr && it.connection->never_connected(answer)) {
    resolver_.failed(it.endpoint.host, it.connection->address);
    if (answer.end == HttpAnswer::End::NotSent &&
        ++it.failed_addresses < resolver_.addresses(it.endpoint.host).size()) {
      it.connection.reset();
      return start(it);
    }
  }
  const std::unique_ptr<Call> call = std::move(found->second);
  calls_.erase(found);
  auto& idle = idle_[call->endpoint];
  if (answer.end == HttpAnswer::End::Answered && !call->connection->closed &&
      idle.size() < kMostIdle)
    idle.push_back(std::move(call->connection));
  call->connection.reset();
  call->done(std::move(answer));
}

void HttpClient::cancel(Id id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  found->second->limit.release();
  found->second->resolving.release();
  found->second->request.on_piece = nullptr;
  // it may be a piece of its answer that is being dealt with
  loop_.destroy_later(std::move(found->second));
  calls_.erase(found);
}

} // namespace weir::etcd
