// A child's open ReadChannels, by pool. Decides which read joins which channel, sends what one turn
// of the loop has collected, and watches for stalls.
#pragma once

#include <boost/intrusive/list.hpp>
#include <boost/unordered/unordered_map.hpp>
#include <cstdint>
#include <memory>
#include <vector>

#include "child/read/read_channel.h"

namespace weir::child {

// A read that may share a connection.
class ChannelCandidate : public boost::intrusive::list_base_hook<
                             boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
public:
  // The connection has its session's settings, and its server is current enough.
  virtual bool fits(const Backend& backend) const = 0;
  // It waits in its pool's queue, and find() would now return a channel.
  virtual void on_room() = 0;

protected:
  ~ChannelCandidate() = default;
};

class ReadChannels {
public:
  ReadChannels(const BackendServices& services, BackendCache& pool);

  // A channel of the group with room for the read, or null. The caller must add the read.
  ReadChannel* find(const BackendGroup& group, const ChannelCandidate& read);
  // Whether others are likely to join the read that `session` is about to send on this connection.
  bool is_worth_opening(Backend& backend, const StateImage* settings, std::uint64_t session,
                        std::int64_t work_us);
  // The caller must add its read.
  ReadChannel& open(std::unique_ptr<Backend> backend);
  // The read waits for a connection of the group. It is offered the next channel, in the order of
  // arrival, unless it unlinks itself.
  void add_waiting(const BackendGroup& group, ChannelCandidate& read);
  // The first reply on a channel, or on a read's own connection, has come this much later than the
  // round trip and the read's work explain.
  void add_start_delay(const BackendGroup& group, std::int64_t delay_us);
  // The channel is about to release its connection, and may then be opened again.
  void on_closing(ReadChannel& channel);
  // Forgets the pools that are not in use. Call it about once a second.
  void sweep(Monotonic now);

private:
  using Candidates =
      boost::intrusive::list<ChannelCandidate, boost::intrusive::constant_time_size<false>>;
  struct Lane {
    std::vector<ReadChannel*> channels; // the newest is first
    Candidates waiting;
    std::int64_t start_delay_us = 0; // a moving average
    Monotonic crowded_at{};          // when it last had kLeastConcurrency reads
    // The last read that had no channel to join.
    Monotonic last_read_at{};
    std::uint64_t last_session = 0;
    const StateImage* last_settings = nullptr; // only compared
  };

  static std::int64_t budget(const BackendGroup& group, const Lane& lane);
  void note_concurrency(const BackendGroup& group, Lane& lane) const;
  bool takes_reads(const ReadChannel& channel, std::int64_t budget_us) const;
  void flush_soon();
  void flush();
  void offer(ReadChannel& channel);
  void check_progress();

  const BackendServices& services_;
  BackendCache& pool_;
  boost::unordered_map<const BackendGroup*, Lane> lanes_;
  std::vector<std::unique_ptr<ReadChannel>> channels_; // closed ones keep their buffers for reuse
  std::vector<ReadChannel*> closed_;
  std::vector<ReadChannel*> unflushed_;
  ReadChannel* offered_ = nullptr; // during on_room()
  Timer progress_timer_;
  bool flush_is_due_ = false;
};

} // namespace weir::child
