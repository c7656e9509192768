// Splits a client's bytes into batches and validates their framing. Does no I/O.
// A batch stays at the start of the input until consume(), so it can wait or be sent again.
#pragma once

#include "child/protocol/batch.h"
#include "common/base/error.h"
#include "common/wire/frame.h"

namespace weir::child {

// A message type for an error message, escaped if it is not printable.
std::string printable_tag(char tag);

class BatchReader {
public:
  enum class Event : std::uint8_t {
    NeedMore,
    NewBatch,    // see batch()
    SameBatch,   // the batch was returned before and has not been consumed
    Passthrough, // chunk() continues a COPY message or an oversize one
    CopyData,    // chunk() is COPY data
    CopyEnd,     // the same, ending with CopyDone or CopyFail
    Skipped,     // see skip_to_sync()
    SkippedSync,
    Terminate,
    Violation, // see take_error()
  };

  // Avoids a copy if possible: the bytes must stay valid until keep().
  void append(Bytes bytes) {
    if (!unread_.empty()) return append_copy(bytes);
    unread_ = bytes;
    borrowed_ = true;
  }
  // Moves the unread input into the reader's own buffer.
  void keep();
  Event next();
  // max_packet_size, where 0 is no limit, and disable_pqexec. Both lead to a Violation.
  void restrict(std::int64_t max_length, bool forbids_query) {
    max_length_ = max_length > 0 ? static_cast<std::uint32_t>(max_length) : UINT32_MAX;
    forbids_query_ = forbids_query;
  }

  Batch& batch() { return batch_; }
  const Batch& batch() const { return batch_; }
  // Messages have been read, but nothing has ended their batch.
  bool has_open_batch() const { return !has_batch() && !batch_.items.empty(); }
  // The open batch ends when next() has read all complete messages.
  void cut_batch() { cuts_ = true; }
  bool has_batch() const { return batch_.end != Batch::End::Open; }
  Bytes chunk() const { return chunk_; }
  // Removes the batch. Its oversize message, if any, follows as Passthrough if the batch was
  // `sent`.
  void consume(bool sent);
  // Turns the Sync of a complete extended batch into a batch of its own.
  void split_sync();
  // Reads the current batch again, and drops the rest of a partly forwarded message.
  void restart();
  // Discards input up to the next Sync, as a server does after an error.
  void skip_to_sync() { skipping_ = true; }
  std::unique_ptr<Error> take_error() { return std::move(error_); }

  // Raw access for the login and the console.
  Bytes unread() const { return unread_; }
  void advance(std::size_t count) { unread_ = unread_.subspan(count); }

  bool has_input() const { return !unread_.empty(); }
  bool mid_message() const { return message_left_ > 0; }
  // The client has to send more before its request can end.
  bool is_inside_request() const { return has_open_batch() || mid_message() || skipping_; }
  bool idle() const { return !has_input() && !mid_message() && !skipping_; }

private:
  void append_copy(Bytes bytes);
  void take_chunk(std::size_t size);
  Event skip_message(const wire::FrameHeader& header);
  Event read_copy_data();
  // These return nothing if reading continues.
  std::optional<Event> read_message();
  std::optional<Event> add_message(Bytes rest, char tag, std::size_t size);
  std::optional<Event> add_oversize(Bytes rest, char tag, std::size_t size);
  std::optional<Event> end_batch(Batch::End end);
  Event violation(std::string message);

  std::string buffer_;
  Bytes unread_; // the tail of buffer_, unless borrowed_
  Bytes chunk_;
  Batch batch_;
  std::size_t message_left_ = 0;
  std::unique_ptr<Error> error_;
  bool borrowed_ = false;
  bool dropping_ = false; // applies to message_left_
  bool cuts_ = false;
  bool skipping_ = false;
  bool forbids_query_ = false;
  std::uint32_t max_length_ = UINT32_MAX;
};

} // namespace weir::child
