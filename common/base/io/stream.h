// One non-blocking stream socket: a persistent read event, writes at once, and asks for writability
// only after a short write. What could not be written is kept and sent when the peer takes it; the
// owner looks at pending() and stops reading the other side when it grows (back-pressure).
//
// After start_tls() the same calls carry TLS. read() drives the handshake and returns WouldBlock
// until there is application data. Writes are held until the peer has been verified.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <span>
#include <string>

#include "common/base/bytes.h"
#include "common/base/io/event.h"
#include "common/base/io/transport.h"
#include "common/base/unique_fd.h"

namespace weir {

// Who is told of a stream's events. A handler may destroy the stream only through
// EventLoop::destroy_later.
class StreamHandler {
public:
  virtual void on_readable() = 0;
  // All that was kept has been written, or a connect has finished (ask connect_error()).
  virtual void on_drained() = 0;

protected:
  ~StreamHandler() = default;
};

class Stream {
public:
  enum class Outcome { Data, WouldBlock, Closed, Failed };
  struct ReadResult {
    Outcome outcome = Outcome::WouldBlock;
    std::size_t count = 0;
  };

  // Takes a connected or connecting socket.
  Stream(EventLoop& loop, Transport transport, StreamHandler& handler);
  ~Stream() { close(); }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void set_handler(StreamHandler& handler) { handler_ = &handler; }
  // Calls on_drained once the socket is writable: how the end of a connect is noticed.
  void await_connect();
  // The error of a connect that has ended; 0 if it succeeded.
  int connect_error() const;

  // Encrypts all further traffic of a connected socket; earlier writes still leave unencrypted.
  // ALREADY_READ is the start of the peer's handshake, if the caller has taken it from the socket.
  void start_tls(std::unique_ptr<TlsSession> session, Bytes already_read = {});
  // Null for a plain socket. After read() has returned Failed, tls()->error() gives the cause.
  const TlsSession* tls() const { return tls_.get(); }
  // Input has left the socket but read() has not returned it yet, so poll() cannot see it. The
  // stream calls on_readable for it unless reading is paused.
  bool has_buffered_input() const {
    return tls_ ? tls_->has_buffered_input() : slot_ != nullptr && slot_->filled;
  }
  // Frees the buffers of an idle stream. They come back with the next read or write.
  void trim();

  ReadResult read(std::span<std::byte> into);
  // False if the connection is gone; later writes are then swallowed and a read will say so.
  bool write(Bytes bytes);
  bool write(std::string_view text) { return write(as_bytes(text)); }
  // Leaves before the loop waits again, and before this stream is written to again or closed
  // (outbox.h).
  void write_soon(Bytes bytes);
  // ... or now: for who goes past the stream to its socket, or takes pending() for all that is
  // unsent.
  void send_queued() {
    if (queued_) loop_->outbox().send();
  }

  // Between cork and uncork writes are gathered and leave in one piece, as by write_soon.
  void cork() { corked_ = true; }
  void uncork();
  // A write has failed: the peer will read nothing any more.
  bool broken() const { return broken_; }

  std::size_t pending() const { return unsent() + (tls_ ? tls_->held().size() : 0); }
  void pause_reading();
  void resume_reading();
  bool reading() const { return reading_; }
  int fd() const { return fd_.get(); }
  // Reads and forgets what has arrived (bounded): closing a socket with unread input resets the
  // connection.
  void discard_input();
  // Ends the output (close_notify, then FIN) once nothing is pending. Reading continues.
  void shutdown_write();
  // Stops all events and closes the socket.
  void close();
  // ... and leaves it open: it is the caller's. Nothing may be pending or buffered.
  Transport release();
  // The same at any time.
  struct Remains {
    Transport transport;
    std::string unread; // input that has left the socket; TLS keeps its own
    std::string unsent; // output that the socket has not taken: with TLS, records
  };
  Remains detach();
  // Continues with Remains::unsent.
  void resend(std::string_view unsent) {
    if (!unsent.empty()) write_raw(as_bytes(unsent));
  }

private:
  friend class Inbox;
  friend class Outbox;

  std::size_t unsent() const { return out_.size() - out_sent_; }
  ReadResult read_tls(std::span<std::byte> into);
  bool write_tls(Bytes bytes, bool batched);
  void encrypt(Bytes bytes, bool batched);
  void encrypt_held();
  void signal_buffered_input();
  void finish_shutdown();
  // These take bytes as they go to the socket: with TLS, records.
  bool write_raw(Bytes bytes);
  void write_raw_soon(Bytes bytes);
  void write_gathered();
  void await_writable();
  bool send(Bytes bytes);
  bool sent(Bytes bytes, ssize_t result);
  static void readable(int fd, short what, void* self) noexcept;
  void flush();

  EventLoop* loop_;
  StreamHandler* handler_;
  UniqueFd fd_;
  std::unique_ptr<TlsSession> tls_;
  Inbox::Slot* slot_ = nullptr; // owned by the inbox, which sets it
  ReadEvent read_event_;
  FdEvent write_event_;
  std::string out_; // not yet written: [out_sent_, size)
  std::size_t out_sent_ = 0;
  bool reading_ = false;
  bool reads_ahead_ = false; // the inbox may read for it
  bool queued_ = false;      // the outbox has something of it
  bool corked_ = false;
  bool write_armed_ = false;
  bool broken_ = false;
  bool shutdown_due_ = false;
};

// Sets the options that every TCP connection of pgweir has: no delay, keepalive.
void set_tcp_options(int fd);

} // namespace weir
