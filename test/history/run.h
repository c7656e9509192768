// Runs clients and faults against real servers, and records the history.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "test/history/deployment.h"
#include "test/history/history.h"

namespace weir::test::history {

struct RunOptions {
  Settings settings; // of every proxy
  Topology topology = Topology::FixedPrimary;
  // Fixes the random choices, but not the timing of the processes.
  unsigned seed = 1;
  // A run also lasts until each kind of fault has occurred and 500 reads have passed a proxy.
  std::chrono::seconds duration{0};
  int hammers = 0; // clients with Job::Hammer
  // A reader's mean time between operations. A writer's is four times as long.
  std::chrono::milliseconds pause{10};
  // The writers rest for half of each second, so that strict reads are sent early.
  bool writes_in_bursts = false;
  // The mean time from a change of the lag to the next fault, and from there to the next change.
  std::chrono::milliseconds fault_interval{1000};
};

// Applies WEIR_HISTORY=SEED:SECONDS[:PAUSE_MS].
RunOptions with_environment(RunOptions options);

struct Event {
  Micros begun = 0;
  Micros ended = 0;
  std::string text;
};

struct Recording {
  std::chrono::system_clock::time_point start; // for finding an operation in the logs
  History history;
  std::vector<Event> events;         // faults and changes of the lag
  std::map<std::string, int> errors; // counts by "SQLSTATE message"
  ProxyCounts counts;
};

// Calls CHECK before it stops the servers, so that a failure of the test keeps their logs.
void record_history(const RunOptions& options, const std::function<void(const Recording&)>& check);

} // namespace weir::test::history
