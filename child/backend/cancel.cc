#include "child/backend/cancel.h"

#include <arpa/inet.h>

#include "child/backend/backend.h"
#include "common/wire/encode.h"

namespace weir::child {

std::unique_ptr<CancelRequest> CancelRequest::start(const BackendServices& services,
                                                    const ServerAddress& server, std::int32_t pid,
                                                    std::string_view key, Done done) {
  UniqueFd fd = connect_socket(server.address, server.port);
  if (!fd.valid()) return nullptr;
  return std::unique_ptr<CancelRequest>(new CancelRequest(
      services, std::move(fd), {services.runtime.security().server_tls, server}, pid, as_bytes(key),
      [over = std::move(done)](End how) { over(how != End::InDoubt); }));
}

std::unique_ptr<CancelRequest> CancelRequest::start_at(const BackendServices& services,
                                                       std::string_view address, int port,
                                                       CancelKey key,
                                                       std::function<void(bool)> done) {
  UniqueFd fd = connect_socket(address, port);
  if (!fd.valid()) return nullptr;
  const std::uint32_t secret = htonl(key.secret);
  return std::unique_ptr<CancelRequest>(
      new CancelRequest(services, std::move(fd), {}, static_cast<std::int32_t>(key.pid),
                        std::as_bytes(std::span(&secret, 1)),
                        [over = std::move(done)](End how) { over(how == End::Delivered); }));
}

CancelRequest::CancelRequest(const BackendServices& services, UniqueFd fd, TlsNegotiation tls,
                             std::int32_t pid, Bytes key, std::function<void(End)> done)
    : tls_(std::move(tls)), done_(std::move(done)),
      stream_(services.runtime.loop(), std::move(fd), *this) {
  wire::encode_cancel_request(packet_, pid, key);
  stream_.await_connect();
  deadline_.set(services.runtime.loop(), [this] { finish(End::InDoubt); });
  deadline_.arm(std::chrono::seconds(10));
}

void CancelRequest::on_drained() {
  if (connected_) return;
  if (stream_.connect_error() != 0) return finish(End::NotSent);
  connected_ = true;
  stream_.resume_reading();
  tls_.start(stream_);
  if (!tls_.pending()) send();
}

void CancelRequest::send() {
  if (!stream_.write(packet_)) finish(End::InDoubt);
}

// A server says nothing and closes. Other ends leave open what it has done, or will do.
void CancelRequest::on_readable() {
  std::array<std::byte, 64> bytes;
  const Stream::ReadResult got = stream_.read(bytes);
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (tls_.pending())
    return tls_.finish(stream_, Bytes(bytes).first(got.count)) ? send() : finish(End::NotSent);
  finish(got.outcome == Stream::Outcome::Closed ? End::Delivered : End::InDoubt);
}

void CancelRequest::finish(End how) {
  const TlsSession* tls = stream_.tls();
  if (!connected_ || tls_.pending() || (tls != nullptr && !tls->established())) how = End::NotSent;
  deadline_.disarm();
  stream_.close();
  if (const auto done = std::exchange(done_, nullptr)) done(how);
}

} // namespace weir::child
