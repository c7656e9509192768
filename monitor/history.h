// What changed in the last minutes: traffic, latency, waiting clients and events. Pure.
#pragma once

#include <deque>

#include "monitor/snapshot.h"

namespace weir::monitor {

class History {
public:
  static constexpr std::size_t kTrafficSamples = 300;
  static constexpr std::size_t kEvents = 30;

  // Call once a second.
  void record(Snapshot now);
  // Newest first. Set them before the first record().
  const std::deque<Event>& events() const { return events_; }
  void set_events(std::deque<Event> events) { events_ = std::move(events); }
  // Fills in the fields of `now` that describe the past.
  void add_to(Snapshot& now) const;

private:
  struct Counters {
    std::map<int, RecentQueries> nodes; // since pgweir started
    std::map<int, RecentReads> reads;
    ReplayWaits replay_waits;
    std::uint64_t login_failures = 0;
  };

  static Counters counters_of(const Snapshot& now);
  void record_changes(const Snapshot& now);
  bool has_other_primary(const Snapshot& now) const;

  Snapshot last_;
  std::deque<Counters> window_;                      // oldest first
  std::map<int, std::deque<std::uint64_t>> traffic_; // statements per sample, by node
  std::deque<Event> events_;                         // newest first
  std::int64_t waiting_seconds_ = 0;
  std::ptrdiff_t samples_of_primary_ = 0; // since it last changed
  bool has_had_primary_ = false;
};

} // namespace weir::monitor
