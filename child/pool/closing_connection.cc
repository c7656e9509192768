#include "child/pool/closing_connection.h"

namespace weir::child {

ClosingConnection::ClosingConnection(const BackendServices& services, const Backend& backend,
                                     std::unique_ptr<Stream> stream, Ended ended)
    : lease(backend.lease), serial(backend.serial), node(backend.node()),
      since(services.runtime.loop().now()), services_(services), ended_(std::move(ended)),
      server_(backend.server), pid_(backend.pid), key_(backend.cancel_key),
      stream_(std::move(stream)) {
  stream_->set_handler(*this);
  stream_->uncork();
  stream_->shutdown_write();
  stream_->resume_reading();
}

void ClosingConnection::abandon() {
  stream_->close();
  services_.runtime.loop().destroy_later(std::move(stream_));
  if (cancel_ != nullptr) services_.runtime.loop().destroy_later(std::move(cancel_));
}

void ClosingConnection::on_readable() {
  // Of an answer that nobody reads any more; a server that goes on for longer is asked to stop, as
  // it would notice by itself if the socket were closed.
  constexpr std::size_t kReadInVain = 256U << 10U;
  const Stream::ReadResult got =
      stream_->read(services_.runtime.scratch().first(Runtime::kReadSize));
  if (got.outcome == Stream::Outcome::WouldBlock) return;
  if (got.outcome != Stream::Outcome::Data) return ended_(*this);
  in_vain_ += got.count;
  if (in_vain_ < kReadInVain || cancel_ != nullptr) return;
  cancel_ = CancelRequest::start(services_, server_, pid_, key_, [](bool) {});
}

} // namespace weir::child
