// One pooled server connection that runs the plain reads of several sessions (rule 41).
//
// Each read gets its whole reply or is declined, and its session then runs it in the normal way.
// The channel never waits for a client. It returns the connection when all replies have arrived.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "child/backend/cancel.h"
#include "child/pool/backend_cache.h"
#include "child/read/channel_rules.h"
#include "child/read/plain_read.h"
#include "child/read/reply_splitter.h"

namespace weir::child {

class ReadChannels;

// The session behind a read. It gets on_reply() or on_declined() once, unless it has left.
// No callback may add a read to a channel.
class ChannelUser {
public:
  struct Timing {
    Monotonic started_at;                // about when the server began the read
    std::optional<std::int64_t> work_us; // the mean time between the replies so far
    std::int64_t stall_us = 0; // how long it has blocked the channel; 0 unless that was too long
  };
  enum class Cause : std::uint8_t {
    Other,    // another read, or the connection
    OwnReply, // too large
    OwnRunTime,
    Lost, // the connection has ended while the server ran this read
  };
  // The reply may have an error.
  virtual void on_reply(Backend& backend, Bytes reply, const Timing& timing) = 0;
  virtual void on_declined(Cause cause, std::int64_t stall_us) = 0;
  // The read is taking long, and those behind it have been declined.
  virtual void on_overdue() = 0;

protected:
  ~ChannelUser() = default;
};

class ReadChannel final : private BackendUser {
public:
  ReadChannel(const BackendServices& services, BackendCache& pool, ReadChannels& owner)
      : services_(services), pool_(pool), owner_(owner) {}
  ReadChannel(const ReadChannel&) = delete;
  ReadChannel& operator=(const ReadChannel&) = delete;
  ~ReadChannel() = default;

  // The connection is idle, and its `image` describes its settings. Follow with add().
  void open(std::unique_ptr<Backend> backend);
  bool is_open() const { return backend_ != nullptr; }
  const Backend& backend() const { return *backend_; }

  std::size_t unanswered() const { return queue_.size() - head_; }
  bool has_room(std::int64_t budget_us) const;
  // Returns the read's place, for leave(). Nothing is sent before flush().
  std::size_t add(const PlainRead& read, std::int64_t work_us, ChannelUser& user);
  // The read's reply will be discarded.
  void leave(std::size_t place) { queue_[place].user = nullptr; }
  void flush();
  // Applies judge_wait(). Call it when all input that has arrived by the loop's time was read.
  void check_progress();

private:
  enum class State : std::uint8_t {
    Running,
    Stalled,   // takes no more reads
    Canceling, // has no users, and its connection will be closed
  };
  struct Entry {
    ChannelUser* user = nullptr; // null once it has left or was declined
    std::int64_t work_us = 0;
    std::int64_t sent_at_us = 0;
  };

  std::size_t on_backend_bytes(Backend& backend, Bytes bytes) override;
  void on_backend_lost(Backend& backend, const Error& error) override;
  void finish_head(Bytes reply, std::int64_t now_us);
  std::int64_t head_age_us(std::int64_t now_us) const;
  void decline(std::size_t place, ChannelUser::Cause cause, std::int64_t stall_us = 0);
  void decline_from(std::size_t place);
  void cancel_head();
  std::unique_ptr<Backend> close();

  const BackendServices& services_;
  BackendCache& pool_;
  ReadChannels& owner_;
  std::unique_ptr<Backend> backend_;
  std::unique_ptr<CancelRequest> cancel_;
  ReplySplitter splitter_;
  std::string unsent_;
  std::vector<Entry> queue_; // in wire order
  std::size_t head_ = 0;     // the first without a complete reply
  std::size_t sent_ = 0;
  std::int64_t unanswered_work_us_ = 0;
  std::int64_t round_trip_us_ = 0;
  std::int64_t first_reply_at_us_ = 0;
  std::int64_t last_reply_at_us_ = 0;
  Monotonic progress_at_{}; // the opening, or the last turn of the loop that brought a reply
  State state_ = State::Running;
};

} // namespace weir::child
