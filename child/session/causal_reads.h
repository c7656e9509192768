// What a session's reads must see by causal_reads and pgweir.min_lsn, and which standbys have not
// replayed that yet (rule 13).
#pragma once

#include "child/session/write_tracker.h"
#include "child/state/session_state.h"

namespace weir::child {

class CausalReads {
public:
  static constexpr std::string_view kMinLsn = "pgweir.min_lsn";
  static constexpr std::string_view kLastLsn = "pgweir.last_lsn";

  CausalReads(const ClientContext& client, const SessionState& state, const WriteTracker& writes)
      : client_(client), state_(state), writes_(writes) {}

  // The standbys that must not serve the read.
  lb::NodeSet behind(const Resolution& text) const;
  // The last write that a snapshot of the whole database must include, and the standbys that must
  // not provide that snapshot.
  std::int64_t last_write_for_snapshot() const;
  lb::NodeSet behind(std::int64_t written_at) const;
  // The error for a batch that sets pgweir.min_lsn to an invalid value. For a valid one, starts
  // sampling, so that the next read finds current positions.
  std::optional<Error> check_settings(const RoutePlan& plan) const;
  // A position that includes the session's writes and its min_lsn. Nothing until the primary has
  // been sampled after the last write.
  std::optional<std::uint64_t> last_lsn() const;

private:
  std::uint64_t min_lsn() const;

  const ClientContext& client_;
  const SessionState& state_;
  const WriteTracker& writes_;
};

} // namespace weir::child
