// The last check before a read is sent to a standby. Its node was chosen by the position of the
// server that health samples, but the connection may lead to another one, or health may have no
// login. The check then queries the position on the connection itself.
#pragma once

#include "child/session/routing/read_placer.h"
#include "child/session/routing/replay_wait.h"

namespace weir::child {

class ReplayCheck {
public:
  ReplayCheck(const ClientContext& client, const CausalReads& causal, Attempt& attempt,
              ReadPlacer& placer, ReplayWait& wait)
      : client_(client), causal_(causal), attempt_(attempt), placer_(placer), wait_(wait) {}

  // Router relies on the check for these batches, if they start an exchange. In an open
  // REPEATABLE READ transaction, the query would take the snapshot.
  static bool covers(const Attempt& attempt) {
    const lb::Target& target = attempt.target();
    if (attempt.is_read()) return !attempt.tied();
    return target.reason == lb::Reason::BlockOnStandby && !target.repeatable;
  }

  // A read also keeps its standby if its target changes while it waits for a connection.
  bool is_needed(const Backend& backend, const Transaction& transaction) const {
    const bool is_new_node = backend.node() != transaction.node() && !attempt_.tied();
    return (is_new_node || covers(attempt_)) && !causal_.admits(backend);
  }
  // Call until is_needed() is false. After Restart, the attempt has excluded the node.
  Step next(Backend& backend);

private:
  bool is_worth_waiting(const lb::StandbyOption& option) const;
  bool prefers_other_standby(const Backend& backend) const;
  std::int64_t request_sample(std::int64_t after_us) const;
  SetupQueryPtr probe(Backend& backend) const;
  void on_probed(Backend& backend, const InternalResult& result) const;

  const ClientContext& client_;
  const CausalReads& causal_;
  Attempt& attempt_;
  ReadPlacer& placer_;
  ReplayWait& wait_;
};

} // namespace weir::child
