#include "child/backend/cancel.h"

#include "child/backend/backend.h"
#include "common/wire/encode.h"

namespace weir::child {

std::unique_ptr<CancelRequest> CancelRequest::start(const BackendServices& services,
                                                    const ServerAddress& server, std::int32_t pid,
                                                    std::string_view key, Done done) {
  const Endpoint endpoint = server.view();
  UniqueFd fd = connect_socket(endpoint.address, endpoint.port);
  if (!fd.valid()) return nullptr;
  std::string packet;
  wire::encode_cancel_request(packet, pid, as_bytes(key));
  return std::unique_ptr<CancelRequest>(new CancelRequest(
      services, std::move(fd), {services.runtime.security().server_tls, endpoint},
      std::move(packet), [over = std::move(done)](End how) { over(how != End::InDoubt); }));
}

std::unique_ptr<CancelRequest> CancelRequest::start_at(const BackendServices& services,
                                                       std::string_view address, int port,
                                                       std::int32_t pid, std::string_view key,
                                                       std::function<void(bool)> done) {
  UniqueFd fd = connect_socket(address, port);
  if (!fd.valid()) return nullptr;
  std::string packet;
  wire::encode_cancel_request(packet, pid, as_bytes(key));
  return std::unique_ptr<CancelRequest>(
      new CancelRequest(services, std::move(fd), {}, std::move(packet),
                        [over = std::move(done)](End how) { over(how == End::Delivered); }));
}

CancelRequest::CancelRequest(const BackendServices& services, UniqueFd fd, TlsNegotiation tls,
                             std::string packet, std::function<void(End)> done)
    : tls_(std::move(tls)), packet_(std::move(packet)), done_(std::move(done)),
      stream_(services.runtime.loop(), std::move(fd), *this) {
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
  auto done = std::move(done_);
  done_ = nullptr;
  if (done) done(how);
}

} // namespace weir::child
