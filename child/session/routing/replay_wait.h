// A session's place in the ReplayQueue, which resumes it when a standby may have caught up.
#pragma once

#include "child/session/routing/causal_reads.h"
#include "child/session/routing/load_meter.h"

namespace weir::child {

class ReplayWait {
public:
  ReplayWait(SessionCore& core, const CausalReads& causal, LoadMeter& load, WaitingRead& session)
      : core_(core), client_(core.client), causal_(causal), load_(load), session_(session) {}

  // Without an awaited standby, it waits for a sample that follows the batch's arrival.
  Step await(const lb::Placement& placement = {}, int drawn = -1);
  Step sleep(std::int64_t until_us);
  // These two resume a read that waits for something else: for a primary, or for its pool.
  void watch_samples(int drawn);
  void watch_standbys();

private:
  SessionCore& core_;
  const ClientContext& client_;
  const CausalReads& causal_;
  LoadMeter& load_;
  WaitingRead& session_;
};

} // namespace weir::child
