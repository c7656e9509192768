// The relay: sends any batch to its server, and the replies to the client.
#pragma once

#include "child/session/prepared/prepared_part.h"
#include "child/session/recovery/recovery_part.h"
#include "child/session/relay/batch_sender.h"
#include "child/session/relay/reply_relay.h"

namespace weir::child {

struct RelayPart {
  RelayPart(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared,
            RecoveryPart& recovery, StatementMeter& meter)
      : sender(core, tracking.effects, tracking.writes, prepared.statements, prepared.mapper,
               tracking.sync, recovery.commit, meter, prepared.types),
        replies(core, prepared.mapper, recovery.failures, tracking.listen, tracking.effects,
                tracking.writes, prepared.statements, recovery.commit, meter, prepared.types) {}

  BatchSender sender;
  ReplyRelay replies;
};

} // namespace weir::child
