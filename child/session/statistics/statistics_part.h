// Statistics: what the console and the metrics show about a session and its statements.
#pragma once

#include "child/session/statistics/session_report.h"
#include "child/session/statistics/statement_meter.h"

namespace weir::child {

struct StatisticsPart {
  StatisticsPart(const SessionCore& core, const ClientState& phase,
                 const SideEffectTracker& effects)
      : recorder(core.client, core.parsing), meter(core, recorder),
        report(core, phase, effects, meter) {}

  StatementRecorder recorder;
  StatementMeter meter;
  SessionReport report;
};

} // namespace weir::child
