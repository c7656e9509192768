// Whether a statement may run again after its connection has ended without an explanation. The
// statement may be what crashed the server, and a retry must not spread that (rule 57). Pure; see
// test/unit/child/crash_rule_test.cc for the table.
#pragma once

#include <cstdint>
#include <span>

#include "common/shmem/observations.h"

namespace weir::child {

enum class LossCause : std::uint8_t {
  Unknown,    // the health checks have no news yet
  Connection, // the server has kept its other sessions
  Server,     // the postmaster or its machine is gone too, which no statement causes
  Crash,      // a server process has died, and the postmaster lives
};

// Times are milliseconds of the monotonic clock.
struct SuddenLoss {
  // The postmaster needs a moment to notice a crash, and a dying machine to end all processes.
  static constexpr std::int64_t kSettleMs = 250;

  int node = -1;
  std::int64_t sent_at_ms = 0;
  std::int64_t lost_at_ms = 0;
  bool on_primary = false;
  // Its server process did not warn of another one's crash. The warning proves less, because the
  // other process may have been a parallel worker of the same statement.
  bool died_itself = false;
  LossCause cause = LossCause::Unknown;
};

LossCause find_cause(const SuddenLoss& loss, const shmem::Observation& seen);

enum class Repetition : std::uint8_t {
  Anywhere,
  Undecided,       // nowhere until the causes are known
  OnStandbyForNow, // the primary may run it once the standby turns out not to have crashed
  OnStandby,
  Never,
};

// `losses`: all of one batch.
Repetition judge_repetition(std::span<const SuddenLoss> losses);

} // namespace weir::child
