// The data of the status page: the present, and what changed in the last minutes. Pure.
#pragma once

#include <deque>

#include "monitor/snapshot.h"

namespace weir {
std::string_view status_page_html(); // status_page.html, embedded by the build
}

namespace weir::monitor {

class StatusHistory {
public:
  static constexpr std::size_t kSamples = 300;
  static constexpr std::size_t kEvents = 30;

  // Call once a second.
  void record(Snapshot now, std::int64_t epoch_seconds);
  std::string json(const Snapshot& now) const;

private:
  void record_changes(const Snapshot& now, std::int64_t time);

  Snapshot last_;
  std::map<int, std::deque<std::uint64_t>> traffic_;        // statements per sample, by node
  std::deque<std::pair<std::int64_t, std::string>> events_; // newest first
};

} // namespace weir::monitor
