// Writes to the client. Holds back replies that may be withdrawn, and tracks message boundaries.
#pragma once

#include "common/base/io/stream.h"
#include "common/wire/encode.h"

namespace weir::child {

// With this many unsent bytes on a socket, pgweir stops producing more for it.
inline constexpr std::size_t kOutputHighMark = 256U << 10U;

// Sees the replies that a ClientWriter gets through write_soon() and hold().
class ReplyTap {
public:
  virtual void on_reply_bytes(Bytes bytes) = 0;

protected:
  ~ReplyTap() = default;
};

class ClientWriter {
public:
  explicit ClientWriter(Stream& stream) : stream_(stream) {}

  bool full() const { return stream_.pending() > kOutputHighMark; }
  void write(std::string_view bytes) { stream_.write(bytes); }
  // Leaves at the end of this turn, in one system call with other sockets' output.
  void write_soon(Bytes bytes) {
    if (tap_ != nullptr) tap_->on_reply_bytes(bytes);
    stream_.write_soon(bytes);
  }
  void set_tap(ReplyTap* tap) { tap_ = tap; }
  // Gathers all writes until the stream's owner uncorks it.
  void cork() { stream_.cork(); }
  void error(const Error& error) {
    encode([&](auto& out) { wire::encode_error(out, error); });
  }
  void ready(char status) {
    encode([&](auto& out) { wire::encode_ready_for_query(out, status); });
  }
  void parameter(std::string_view name, std::string_view value) {
    encode([&](auto& out) { wire::encode_parameter_status(out, name, value); });
  }
  // Dropped in the middle of a server's message.
  void notice(const Error& notice) {
    if (!mid_message()) encode([&](auto& out) { wire::encode_notice(out, notice); });
  }

  void hold(Bytes bytes) {
    if (tap_ != nullptr) tap_->on_reply_bytes(bytes);
    held_.append(as_text(bytes));
  }
  std::size_t held() const { return held_.size(); }
  void drop_held() { held_.clear(); }
  void release_held() {
    if (held_.empty()) return;
    cork();
    write(held_);
    drop_held();
  }

  // That many bytes of a server's message are still to come.
  void expect_rest(std::size_t count, bool forwarded) {
    message_left_ = count;
    forwards_rest_ = forwarded;
  }
  // Returns how many of the available bytes belong to that message.
  std::size_t take_rest(std::size_t available) {
    const std::size_t count = std::min(available, message_left_);
    message_left_ -= count;
    return count;
  }
  bool mid_message() const { return message_left_ > 0; }
  bool forwards_rest() const { return forwards_rest_; }
  // The client would read further bytes as the rest of a message.
  bool sent_partial_message() const { return mid_message() && forwards_rest_ && held_.empty(); }

private:
  template <typename Encoder> void encode(Encoder encoder) {
    std::string out;
    encoder(out);
    write(out);
  }

  Stream& stream_;
  ReplyTap* tap_ = nullptr;
  std::string held_;
  std::size_t message_left_ = 0;
  bool forwards_rest_ = true;
};

} // namespace weir::child
