#include "common/base/io/stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace weir {

Stream::Stream(EventLoop& loop, Transport transport, StreamHandler& handler)
    : loop_(&loop), handler_(&handler), fd_(std::move(transport.socket)),
      tls_(std::move(transport.tls)) {
  read_event_.watch(loop, fd_.get(), &Stream::readable, this);
  reading_ = true;
  signal_buffered_input();
}

void Stream::readable(int, short, void* self) noexcept {
  auto* stream = static_cast<Stream*>(self);
  stream->loop_->heard_stream();
  if (!stream->reads_ahead_ || !stream->loop_->inbox().add(*stream))
    stream->handler_->on_readable();
}

void Stream::await_connect() {
  pause_reading();
  await_writable();
}

void Stream::await_writable() {
  write_event_.assigned() ? write_event_.arm()
                          : write_event_.watch_write(*loop_, fd_.get(), [this] { flush(); });
  write_armed_ = true;
}

int Stream::connect_error() const {
  int error = 0;
  socklen_t size = sizeof error;
  if (getsockopt(fd_.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) return errno;
  return error;
}

void Stream::start_tls(std::unique_ptr<TlsSession> session, Bytes already_read) {
  WEIR_CHECK(session != nullptr && tls_ == nullptr);
  // Bytes that were read ahead must not pass for decrypted ones.
  if (slot_ != nullptr) loop_->inbox().remove(*this);
  reads_ahead_ = false;
  tls_ = std::move(session);
  if (const Bytes hello = tls_->start(fd_.get(), already_read); !hello.empty()) write_raw(hello);
  signal_buffered_input();
}

void Stream::signal_buffered_input() {
  if (has_buffered_input() && reading_) read_event_.trigger();
}

Stream::ReadResult Stream::read_tls(std::span<std::byte> into) {
  if (!fd_.valid()) return {Outcome::Failed, 0};
  const bool in_handshake = !tls_->established();
  const TlsSession::Input input = tls_->read(into);
  if (!input.reply.empty()) {
    write_raw(input.reply);
  } else if (in_handshake && input.count == 0) {
    // Nothing answers the end of a TLS 1.3 handshake. A client without TCP_NODELAY would hold its
    // startup packet for the 40 ms of a delayed acknowledgement.
    const int on = 1;
    setsockopt(fd_.get(), IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
  }
  if (tls_->failed()) {
    broken_ = true;
  } else if (!tls_->held().empty() && tls_->established() && !corked_) {
    encrypt_held();
    await_writable(); // the owner may be waiting for on_drained
  }
  signal_buffered_input();
  if (input.count > 0) return {Outcome::Data, input.count};
  if (tls_->failed()) return {Outcome::Failed, 0};
  return {input.ended ? Outcome::Closed : Outcome::WouldBlock, 0};
}

bool Stream::write_tls(Bytes bytes, bool batched) {
  if (broken_ || !fd_.valid()) return false;
  if (corked_ || !tls_->established()) {
    tls_->hold(bytes);
  } else {
    encrypt(bytes, batched);
  }
  return !broken_;
}

void Stream::encrypt(Bytes bytes, bool batched) {
  constexpr std::size_t kChunk = std::size_t{128} << 10U; // bounds the shared record buffer
  while (!bytes.empty() && !broken_) {
    const std::size_t size = std::min(bytes.size(), kChunk);
    const Bytes records = tls_->encrypt(bytes.first(size));
    bytes = bytes.subspan(size);
    if (records.empty()) {
      broken_ = true;
      signal_buffered_input();
    } else if (batched) {
      write_raw_soon(records);
    } else {
      write_raw(records);
    }
  }
}

void Stream::encrypt_held() {
  encrypt(tls_->held(), true);
  tls_->clear_held();
}

void Stream::trim() {
  if (out_.empty()) out_.shrink_to_fit();
  if (tls_) tls_->trim();
}

Stream::ReadResult Stream::read(std::span<std::byte> into) {
  if (tls_) return read_tls(into);
  const ssize_t got = has_buffered_input() ? loop_->inbox().take(*this, into)
                                           : ::recv(fd_.get(), into.data(), into.size(), 0);
  if (got > 0) {
    const auto count = static_cast<std::size_t>(got);
    // An owner that limits its reads leaves the rest in the socket, and bulk data is not copied.
    reads_ahead_ = into.size() >= Inbox::kSlotSize && count < Inbox::kSlotSize;
    return {Outcome::Data, count};
  }
  if (got == 0) return {Outcome::Closed, 0};
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return {Outcome::WouldBlock, 0};
  return {Outcome::Failed, 0};
}

void Stream::write_soon(Bytes bytes) {
  if (tls_) {
    write_tls(bytes, true);
  } else {
    write_raw_soon(bytes);
  }
}

void Stream::write_raw_soon(Bytes bytes) {
  if (queued_ && !corked_ && loop_->outbox().extend(*this, bytes)) return;
  if (queued_ || broken_ || corked_ || unsent() > 0 || !fd_.valid() ||
      !loop_->outbox().takes(bytes)) {
    write_raw(bytes);
    return;
  }
  queued_ = true;
  loop_->outbox().add(*this, bytes);
}

bool Stream::write(Bytes bytes) {
  return tls_ ? write_tls(bytes, false) : write_raw(bytes);
}

bool Stream::write_raw(Bytes bytes) {
  send_queued();
  if (broken_ || !fd_.valid()) return false;
  if (!corked_ && unsent() == 0) return send(bytes);
  out_.append(as_text(bytes));
  return true;
}

bool Stream::send(Bytes bytes) {
  const ssize_t count = ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  return sent(bytes, count >= 0 ? count : -errno);
}

// RESULT: how many of them the socket has taken, or the negative number of an error.
bool Stream::sent(Bytes bytes, ssize_t result) {
  queued_ = false;
  if (result < 0 && result != -EAGAIN && result != -EINTR) {
    broken_ = true;
    return false;
  }
  const std::size_t done = result > 0 ? static_cast<std::size_t>(result) : 0;
  if (done < bytes.size()) {
    out_.append(as_text(bytes.subspan(done)));
    await_writable();
  }
  return true;
}

void Stream::uncork() {
  corked_ = false;
  if (unsent() > 0 && !write_armed_) write_gathered();
  if (tls_ && tls_->established()) encrypt_held();
  if (shutdown_due_) finish_shutdown();
}

void Stream::write_gathered() {
  std::string gathered = std::exchange(out_, {});
  const std::size_t from = std::exchange(out_sent_, 0);
  write_raw_soon(as_bytes(gathered).subspan(from));
  if (out_.empty() && gathered.capacity() <= 4096) {
    gathered.clear();
    out_ = std::move(gathered); // the small buffer is kept for the next exchange
  }
}

void Stream::flush() {
  if (corked_) return;
  send_queued();
  while (unsent() > 0) {
    const ssize_t sent = ::send(fd_.get(), out_.data() + out_sent_, unsent(), MSG_NOSIGNAL);
    if (sent < 0) {
      if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return;
      broken_ = true;
      break;
    }
    out_sent_ += static_cast<std::size_t>(sent);
    if (out_sent_ > 65536 && out_sent_ * 2 > out_.size()) {
      out_.erase(0, out_sent_);
      out_sent_ = 0;
    }
  }
  write_event_.disarm();
  write_armed_ = false;
  out_.clear(); // trim() frees its memory
  out_sent_ = 0;
  if (shutdown_due_) finish_shutdown();
  if (pending() == 0) handler_->on_drained();
}

void Stream::shutdown_write() {
  shutdown_due_ = true;
  finish_shutdown();
}

void Stream::finish_shutdown() {
  send_queued();
  if (pending() > 0) return;
  if (tls_) {
    if (const Bytes alert = tls_->close_notify(); !alert.empty()) write_raw(alert);
    if (unsent() > 0) return;
  }
  shutdown_due_ = false;
  ::shutdown(fd_.get(), SHUT_WR);
}

void Stream::pause_reading() {
  if (!reading_) return;
  read_event_.disarm();
  reading_ = false;
}

void Stream::resume_reading() {
  if (reading_ || !fd_.valid()) return;
  read_event_.arm();
  reading_ = true;
  signal_buffered_input();
}

void Stream::discard_input() {
  std::array<std::byte, 4096> bytes;
  for (int i = 0; i < 64 && fd_.valid(); ++i) {
    if (::recv(fd_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT) <= 0) break;
  }
}

void Stream::close() {
  send_queued();
  if (tls_ && fd_.valid() && !broken_ && unsent() == 0) {
    if (const Bytes alert = tls_->close_notify(); !alert.empty())
      ::send(fd_.get(), alert.data(), alert.size(), MSG_NOSIGNAL);
  }
  if (slot_ != nullptr) loop_->inbox().remove(*this);
  read_event_.release();
  write_event_.release();
  reading_ = false;
  fd_.reset();
}

Transport Stream::release() {
  send_queued();
  if (tls_) tls_->trim();
  Transport transport(std::move(fd_), std::move(tls_));
  close();
  return transport;
}

Stream::Remains Stream::detach() {
  uncork();
  send_queued();
  Remains remains{{}, {}, out_.substr(out_sent_)};
  std::array<std::byte, 4096> bytes;
  while (tls_ == nullptr && has_buffered_input())
    remains.unread += as_text(Bytes(bytes).first(read(bytes).count));
  remains.transport = release();
  return remains;
}

void set_tcp_options(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

} // namespace weir
