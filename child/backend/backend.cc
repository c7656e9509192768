#include "child/backend/backend.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// Fills ADDRESS from a numeric address or a socket directory; its size, 0 if it is neither.
socklen_t socket_address(std::string_view host, int port, sockaddr_storage& address) {
  address = {};
  const std::string text(host);
  if (text.empty() || process::is_socket_directory(text))
    return process::unix_address(text.empty() ? "/tmp" : text, port,
                                 reinterpret_cast<sockaddr_un&>(address));
  auto& v4 = reinterpret_cast<sockaddr_in&>(address);
  if (inet_pton(AF_INET, text.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<std::uint16_t>(port));
    return sizeof v4;
  }
  auto& v6 = reinterpret_cast<sockaddr_in6&>(address);
  if (inet_pton(AF_INET6, text.c_str(), &v6.sin6_addr) == 1) {
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(static_cast<std::uint16_t>(port));
    return sizeof v6;
  }
  return 0;
}

// The moves that BackendState may make; everything may become Closing.
bool legal(BackendState from, BackendState to) {
  using enum BackendState;
  if (to == Closing) return true;
  switch (from) {
  case Connecting: return to == Authenticating;
  case Authenticating: return to == Idle || to == Busy;
  case Idle: return to == Busy;
  case Busy: return to == Resetting || to == Idle;
  case Resetting: return to == Idle || to == Busy;
  case Closing: return false;
  }
  return false;
}

} // namespace

config::RoutePtr route_of(const BackendServices& services, const BackendKey& key) {
  if (!key.on_nodes) return services.runtime.route(key.database, key.user);
  auto route = std::make_shared<config::Route>();
  route->catalog = route->server.emplace().dbname = key.database;
  return route;
}

bool only_unasked(Bytes bytes) {
  while (!bytes.empty()) {
    const char tag = static_cast<char>(bytes.front());
    if (tag != 'N' && tag != 'S' && tag != 'A') return false;
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, bytes);
    if (header.status == wire::FrameStatus::Violation) return false;
    if (header.status == wire::FrameStatus::NeedMore || header.total() > bytes.size()) return true;
    bytes = bytes.subspan(header.total());
  }
  return true;
}

UniqueFd connect_socket(std::string_view host, int port, const config::Config* tuning) {
  sockaddr_storage address{};
  const socklen_t size = socket_address(host, port, address);
  if (size == 0) {
    errno = EADDRNOTAVAIL;
    return {};
  }
  UniqueFd fd(::socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return {};
  if (address.ss_family != AF_UNIX) set_tcp_options(fd.get());
  if (address.ss_family != AF_UNIX && tuning != nullptr)
    process::apply_tcp_parameters(fd.get(), *tuning);
  if (::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), size) != 0 && errno != EINPROGRESS)
    return {};
  return fd;
}

Backend::Backend(const BackendServices& services, int node, BackendKey key)
    : connected_at(services.runtime.loop().now()), released_at(connected_at), services_(services),
      node_(node), place_(services.cluster.place(node)), key_(std::move(key)) {
  outside_ddl = services.runtime.context().mapping->status().outside_ddl;
}

bool Backend::predates_outside_ddl() const {
  return outside_ddl != services_.runtime.context().mapping->status().outside_ddl;
}

Backend::~Backend() {
  close();
}

bool Backend::has_moved() const {
  return finishes_read || !services_.cluster.has_place(node_, place_);
}

bool Backend::connect() {
  if (stream_ != nullptr) { // the server has refused a login, and ends that connection
    stream_->close();
    services_.runtime.loop().destroy_later(std::move(stream_));
    left_over_.clear();
    state_ = BackendState::Connecting;
  }
  UniqueFd fd = connect_socket(server.address, server.port, &services_.runtime.config());
  if (!fd.valid()) return false;
  stream_ = std::make_unique<Stream>(services_.runtime.loop(), std::move(fd), *this);
  stream_->await_connect();
  return true;
}

void Backend::take_over(UniqueFd fd) {
  WEIR_CHECK(stream_ == nullptr && state_ == BackendState::Connecting);
  stream_ = std::make_unique<Stream>(services_.runtime.loop(), std::move(fd), *this);
  state_ = BackendState::Busy;
  services_.backend_rows.register_backend(*this);
}

void Backend::leave_to_another() {
  WEIR_CHECK(lease < 0 && stream_ != nullptr);
  state_ = BackendState::Closing;
  std::unique_ptr<Stream> stream = std::move(stream_);
  services_.backend_rows.forget_backend(*this);
  stream->close();
  services_.runtime.loop().destroy_later(std::move(stream));
}

void Backend::set_state(BackendState state, bool quietly) {
  if (state == state_) return;
  WEIR_CHECK(legal(state_, state));
  state_ = state;
  if (quietly) {
    services_.backend_rows.note_lent(*this);
  } else {
    services_.backend_rows.publish_backend(*this);
  }
}

bool Backend::send(Bytes bytes) {
  return stream_ != nullptr && stream_->write(bytes);
}

void Backend::close() {
  if (state_ == BackendState::Closing) return;
  // In the middle of a message a Terminate would be taken for its rest; then, and after any other,
  // the end of the stream says the same.
  if (state_ == BackendState::Idle || (state_ == BackendState::Busy && lease < 0)) {
    std::string bye;
    wire::encode_terminate(bye);
    stream_->write(bye);
  }
  // Before its startup packet a server has begun nothing.
  let_go(state_ == BackendState::Connecting);
}

// OVER: the server has ended the connection.
void Backend::let_go(bool over) {
  state_ = BackendState::Closing;
  std::unique_ptr<Stream> stream = std::move(stream_);
  services_.backend_rows.forget_backend(*this);
  if (lease >= 0 && !over) return observer->on_closing(*this, std::move(stream));
  if (stream != nullptr) stream->close();
  services_.runtime.loop().destroy_later(std::move(stream));
  if (observer != nullptr) observer->on_closed(*this);
}

void Backend::lost(Error error, bool by_server) {
  if (state_ == BackendState::Closing) return;
  let_go(by_server || stream_ == nullptr);
  if (user_ != nullptr) user_->on_backend_lost(*this, error);
}

void Backend::read_failed(Stream::Outcome outcome) {
  Error error = make_error(sqlstate::kConnectionFailure,
                           fmt::format("server closed the connection unexpectedly ({})", name()));
  if (outcome == Stream::Outcome::Failed && tls() != nullptr &&
      state_ == BackendState::Authenticating) {
    error.message = fmt::format("TLS connection to {} failed: {}", name(), tls()->error());
    if (tls()->rejected()) error.sqlstate = sqlstate::kConnectionException;
  }
  lost(std::move(error), true);
}

void Backend::on_readable() {
  std::span<std::byte> scratch = services_.runtime.scratch();
  const std::size_t kept = left_over_.size();
  // no user holds back more than a message of bounded size
  if (kept + Runtime::kReadSize > scratch.size()) {
    return lost(make_error(sqlstate::kProtocolViolation,
                           name() + " sent a message that exceeds the read buffer"));
  }
  if (kept > 0) std::memcpy(scratch.data(), left_over_.data(), kept);
  const Stream::ReadResult got = stream_->read(scratch.subspan(kept, Runtime::kReadSize));
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (got.outcome != Stream::Outcome::Data) {
    return read_failed(got.outcome);
  }
  const Bytes bytes(scratch.data(), kept + got.count);
  const BackendUser* const reader = user_;
  const std::size_t taken = user_ != nullptr ? user_->on_backend_bytes(*this, bytes) : bytes.size();
  if (stream_ == nullptr) return;
  if (taken == bytes.size()) {
    if (kept > 0) left_over_ = {};
  } else {
    left_over_.assign(as_text(bytes.subspan(taken)));
    // A notification can follow the reply to pgweir's own query, and no more bytes may come.
    if (user_ != reader) poke();
  }
}

// Not into the worker's scratch: whoever calls may be in the middle of what was read there.
bool Backend::look() {
  std::array<std::byte, 4096> bytes;
  if (stream_ == nullptr) return false;
  const Stream::ReadResult got = stream_->read(bytes);
  if (got.outcome == Stream::Outcome::WouldBlock) return false;
  if (got.outcome == Stream::Outcome::Data) {
    left_over_.append(as_text(Bytes(bytes.data(), got.count)));
    poke();
  } else {
    read_failed(got.outcome);
  }
  return true;
}

void Backend::poke() {
  if (left_over_.empty() || user_ == nullptr || stream_ == nullptr) return;
  std::string bytes = std::exchange(left_over_, {});
  const std::size_t taken = user_->on_backend_bytes(*this, as_bytes(bytes));
  if (stream_ != nullptr && taken < bytes.size()) left_over_ = bytes.substr(taken) + left_over_;
}

void Backend::on_drained() {
  if (user_ != nullptr) user_->on_backend_drained(*this);
}

} // namespace weir::child
