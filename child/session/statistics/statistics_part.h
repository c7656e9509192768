// Statistics: what the console and the metrics show about a session and its statements.
#pragma once

#include "child/session/statistics/session_report.h"
#include "child/session/statistics/statement_meter.h"
#include "child/session/tracking/tracking_part.h"

namespace weir::child {

class StatisticsPart {
public:
  StatisticsPart(const SessionCore& core, TrackingPart& tracking)
      : recorder(core.client, core.parsing), meter(core, recorder),
        report(core, tracking.effects, meter), core_(core) {}

  void on_answered(Outcome outcome) {
    outcome == Outcome::Retry ? meter.on_retry() : meter.on_answered();
  }
  void on_end() {
    meter.on_lost();
    if (core_.waits() && core_.reader.has_batch()) meter.on_refused(core_.reader.batch());
  }

  StatementRecorder recorder;
  StatementMeter meter;
  SessionReport report;

private:
  const SessionCore& core_;
};

} // namespace weir::child
