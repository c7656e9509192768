// Finds the results in a history that a consistency guarantee forbids. It does no I/O.
#pragma once

#include <string>
#include <vector>

#include "test/history/history.h"

namespace weir::test::history {

// Which writes a read must see. Each level includes the ones before it.
enum class Guarantee {
  Session, // those of its connection
  Cached,  // those that its proxy has acknowledged, or has both executed and signaled
  Global,  // the same, and a read does not lose another proxy's write that an earlier read has seen
  Strict,  // those that any client knows to be visible on the primary
};

enum class AnomalyKind {
  Stale,        // a read missed a write that the guarantee covers
  NonMonotonic, // a connection read an older state than it had read before, of any key
  Fractured,    // a read or the final state has only part of a transaction
  Lost,         // a write that was acknowledged or read is not in the final state
  Duplicated,   // the final state has a write twice
  Phantom,      // a read or the final state has a write that failed or was not yet sent
};

// The pointers refer to the judged history.
struct Anomaly {
  AnomalyKind kind = AnomalyKind::Stale;
  int key = 0;
  int value = 0;                        // of the write concerned
  const Operation* operation = nullptr; // null for a final row that no client wrote
  const Operation* evidence = nullptr;  // the earlier operation that it contradicts, if any
};

struct Verdict {
  std::vector<Anomaly> anomalies;
  // A standby can show a commit before the primary does. These reads missed a write that only a
  // standby had shown and that was not yet acknowledged, which PostgreSQL itself permits.
  int early_on_standby = 0;
};

// Takes O(n log n) time for n operations.
Verdict judge(const History& history, Guarantee guarantee);

std::string name_of(AnomalyKind kind);

} // namespace weir::test::history
