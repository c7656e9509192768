#include "child/backend/backend.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "common/base/check.h"
#include "common/base/invariant.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"
#include "common/shmem/mapping.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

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

std::optional<CloseCause> fault_after_reply(Bytes bytes) {
  while (!bytes.empty()) {
    const char tag = static_cast<char>(bytes.front());
    if (tag == 'E') return CloseCause::ServerClosed; // only a FATAL error comes without a request
    if (tag != 'N' && tag != 'S' && tag != 'A') return CloseCause::UnexpectedData;
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, bytes);
    if (header.status == wire::FrameStatus::Violation) return CloseCause::UnexpectedData;
    if (header.status == wire::FrameStatus::NeedMore || header.total() > bytes.size()) break;
    bytes = bytes.subspan(header.total());
  }
  return std::nullopt;
}

UniqueFd connect_socket(std::string_view host, int port, const config::Config* tuning) {
  sockaddr_storage address{};
  const socklen_t size = process::socket_address(host, port, address);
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
  outside_ddl = current_outside_ddl();
}

std::uint64_t Backend::current_outside_ddl() const {
  return services_.runtime.context().mapping->status().outside_ddl.of(servers_->catalog());
}

Backend::~Backend() {
  close(CloseCause::Shutdown);
}

bool Backend::has_moved() const {
  return finishes_read || !services_.cluster.has_place(node_, place_) ||
         standing() == Standing::Superseded;
}

Standing Backend::standing_of_other_server() const {
  Sighting own = sighting;
  // The server reports its promotion only with its next reply, and others may have seen it before.
  const bool is_known_writable = server_id != 0 && !sighting.in_recovery;
  own.in_recovery = !is_known_writable && parameters.standby().value_or(sighting.in_recovery);
  // A client that has connected to a standby did not ask for a primary.
  const bool was_promoted = sighting.in_recovery && !own.in_recovery;
  const bool is_reader = was_promoted && endpoint_->purpose == Purpose::Any;
  const Standing standing =
      standing_of(own, *endpoint_, is_reader ? Purpose::Reader : endpoint_->purpose);
  // The sighting was not read, and can be that of the server before its restart.
  return standing == Standing::Left && !endpoint_->forwarded ? Standing::Current : standing;
}

void Backend::find_endpoint() {
  Endpoints& endpoints = services_.cluster.endpoints();
  const std::string& database = route_->server ? route_->server->dbname : key_.database;
  endpoint_ = node_ == shmem::kDirectNode
                  ? endpoints.of_entry(server.address, server.port, server.host, database)
                  : endpoints.of(node_);
  if (sighting.id == 0) sighting = endpoint_->server;
}

bool Backend::connect() {
  if (stream_ != nullptr) { // the server has refused a login, and ends that connection
    count_close(CloseCause::LoginFailed);
    stream_->close();
    services_.runtime.loop().destroy_later(std::move(stream_));
    taken_ += std::exchange(left_over_, {}).size();
    state_ = BackendState::Connecting;
  }
  UniqueFd fd = connect_socket(server.address, server.port, &services_.runtime.config());
  if (!fd.valid()) return false;
  find_endpoint();
  ++services_.runtime.events().opened;
  stream_ = std::make_unique<Stream>(services_.runtime.loop(), std::move(fd), *this);
  stream_->await_connect();
  return true;
}

void Backend::take_over(UniqueFd fd) {
  WEIR_CHECK(stream_ == nullptr && state_ == BackendState::Connecting);
  stream_ = std::make_unique<Stream>(services_.runtime.loop(), std::move(fd), *this);
  state_ = BackendState::Busy;
  find_endpoint();
}

void Backend::leave_to_another() {
  WEIR_CHECK(lease < 0 && stream_ != nullptr);
  state_ = BackendState::Closing;
  std::unique_ptr<Stream> stream = std::move(stream_);
  services_.backend_rows.forget_backend(*this);
  stream->close();
  services_.runtime.loop().destroy_later(std::move(stream));
}

Stream::Remains Backend::detach() {
  Stream::Remains remains = stream_->detach();
  remains.unread.insert(0, left_over_);
  let_go(true, CloseCause::Upgraded);
  return remains;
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

void Backend::close(CloseCause cause) {
  if (state_ == BackendState::Closing) return;
  // In the middle of a message a Terminate would be taken for its rest; then, and after any other,
  // the end of the stream says the same.
  if (state_ == BackendState::Idle || (state_ == BackendState::Busy && lease < 0)) {
    std::string bye;
    wire::encode_terminate(bye);
    stream_->write(bye);
  }
  // Before its startup packet a server has begun nothing.
  let_go(state_ == BackendState::Connecting, cause);
}

// A service connection has no client that its end could affect, so only a fault has its own cause.
void Backend::count_close(CloseCause cause) {
  const bool is_fault = cause == CloseCause::UnexpectedData || cause == CloseCause::InternalError;
  if (home == nullptr && !is_fault) cause = CloseCause::Service;
  if (stream_ != nullptr) ++services_.runtime.events().closed[static_cast<std::size_t>(cause)];
}

// OVER: the server has ended the connection.
void Backend::let_go(bool over, CloseCause cause) {
  close_cause_ = cause;
  count_close(cause);
  state_ = BackendState::Closing;
  std::unique_ptr<Stream> stream = std::move(stream_);
  services_.backend_rows.forget_backend(*this);
  if (lease >= 0 && !over) return observer->on_closing(*this, std::move(stream));
  if (stream != nullptr) stream->close();
  services_.runtime.loop().destroy_later(std::move(stream));
  if (observer != nullptr) observer->on_closed(*this);
}

void Backend::lost(Error error, CloseCause cause, bool by_server) {
  if (state_ == BackendState::Closing) return;
  let_go(by_server || stream_ == nullptr, cause);
  if (user_ != nullptr) user_->on_backend_lost(*this, error);
}

bool Backend::note_farewell(Bytes notice) {
  const auto fields = wire::parse_error_fields(notice.subspan(5));
  if (!fields || fields->severity != "WARNING") return false;
  if (fields->sqlstate != sqlstate::kAdminShutdown && fields->sqlstate != sqlstate::kCrashShutdown)
    return false;
  farewell = fields->to_error();
  return true;
}

void Backend::read_failed(Stream::Outcome outcome) {
  Error error = make_error(sqlstate::kConnectionFailure,
                           fmt::format("server closed the connection unexpectedly ({})", name()));
  if (outcome == Stream::Outcome::Failed && tls() != nullptr &&
      state_ == BackendState::Authenticating) {
    error.message = fmt::format("TLS connection to {} failed: {}", name(), tls()->error());
    if (tls()->rejected()) error.sqlstate = sqlstate::kConnectionException;
  }
  const bool logs_in = state_ <= BackendState::Authenticating;
  lost(std::move(error), logs_in ? CloseCause::LoginFailed : CloseCause::ServerClosed, true);
}

// The user may release the connection before it returns, so the bytes are not in left_over_
// meanwhile.
void Backend::offer(Bytes bytes) {
  const BackendUser* const reader = user_;
  on_offer_ += bytes.size();
  const std::size_t taken = user_ != nullptr ? user_->on_backend_bytes(*this, bytes) : bytes.size();
  on_offer_ -= bytes.size();
  taken_ += taken;
  if (stream_ == nullptr) return;
  if (taken < bytes.size()) left_over_.insert(0, as_text(bytes.subspan(taken)));
  // A notification can follow the reply to pgweir's own query, and no more bytes may come.
  if (user_ != reader) poke();
}

void Backend::put_back(Bytes rest) {
  received_ += rest.size(); // the offer will count them as taken
  left_over_.insert(0, as_text(rest));
}

void Backend::on_readable() {
  std::span<std::byte> scratch = services_.runtime.scratch();
  const std::size_t kept = left_over_.size();
  // no user holds back more than a message of bounded size
  if (kept + Runtime::kReadSize > scratch.size()) {
    return lost(make_error(sqlstate::kProtocolViolation,
                           name() + " sent a message that exceeds the read buffer"),
                CloseCause::UnexpectedData);
  }
  if (kept > 0) std::memcpy(scratch.data(), left_over_.data(), kept);
  const Stream::ReadResult got = stream_->read(scratch.subspan(kept, Runtime::kReadSize));
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (got.outcome != Stream::Outcome::Data) {
    return read_failed(got.outcome);
  }
  if (ignored.outstanding() > 0) return receive_filtered(scratch.subspan(kept, got.count));
  received_ += got.count;
  left_over_.clear();
  offer(Bytes(scratch.data(), kept + got.count));
}

// Not into the worker's scratch: whoever calls may be in the middle of what was read there.
bool Backend::look() {
  std::array<std::byte, 4096> bytes;
  if (stream_ == nullptr) return false;
  const Stream::ReadResult got = stream_->read(bytes);
  if (got.outcome == Stream::Outcome::WouldBlock) return false;
  if (got.outcome == Stream::Outcome::Data) {
    receive_filtered(Bytes(bytes.data(), got.count));
  } else {
    read_failed(got.outcome);
  }
  return true;
}

void Backend::receive_filtered(Bytes bytes) {
  const std::size_t before = left_over_.size();
  const bool is_usable = ignored.filter(bytes, left_over_);
  received_ += left_over_.size() - before;
  if (is_usable) return poke();
  lost(make_error(sqlstate::kConnectionFailure, name() + " could not end a transaction"),
       CloseCause::ResetFailed);
}

void Backend::anticipate(Bytes reply) {
  ignored.expect();
  status = 'I';
  if (reply.empty()) return;
  received_ += reply.size();
  left_over_.insert(0, as_text(reply)); // the rest is a part of a message that comes unasked
  poke();
}

void Backend::poke() {
  if (left_over_.empty() || user_ == nullptr || stream_ == nullptr) return;
  offer(as_bytes(std::exchange(left_over_, {})));
}

void Backend::on_drained() {
  if (user_ != nullptr) user_->on_backend_drained(*this);
}

} // namespace weir::child
