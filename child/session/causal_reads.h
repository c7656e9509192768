// What a session's reads must see by causal_reads and pgweir.min_lsn, and which standbys have not
// replayed that yet (rule 13).
#pragma once

#include "child/session/connection_set.h"
#include "child/session/write_tracker.h"
#include "child/state/session_state.h"

namespace weir::child {

class CausalReads {
public:
  static constexpr std::string_view kMinLsn = "pgweir.min_lsn";
  static constexpr std::string_view kLastLsn = "pgweir.last_lsn";

  CausalReads(const ClientContext& client, const SessionState& state, const WriteTracker& writes,
              const ConnectionSet& connections)
      : client_(client), state_(state), writes_(writes), connections_(connections) {}

  // What the read must see.
  shmem::Visibility wanted(const Resolution& text) const;
  // The last write that a snapshot of the whole database must include, and what that snapshot must
  // see.
  std::int64_t last_write_for_snapshot() const;
  shmem::Visibility wanted(std::int64_t written_at) const;
  // The standbys that must not serve such a read.
  lb::NodeSet behind(const shmem::Visibility& wanted) const {
    return wanted.none() ? lb::NodeSet{} : standbys_behind(wanted);
  }
  // The same for one connection, which may lead to another server than its node's sampled one.
  bool is_behind(const Backend& backend, const shmem::Visibility& wanted) const;
  // The error for a batch that sets pgweir.min_lsn to an invalid value. For a valid one, starts
  // sampling, so that the next read finds current positions.
  std::optional<Error> check_settings(const RoutePlan& plan) const;
  // A position that includes the session's writes and its min_lsn. Nothing until the primary has
  // been sampled after the last write.
  std::optional<std::uint64_t> last_lsn() const;

private:
  std::uint64_t min_lsn() const;
  lb::NodeSet standbys_behind(const shmem::Visibility& wanted) const;

  const ClientContext& client_;
  const SessionState& state_;
  const WriteTracker& writes_;
  const ConnectionSet& connections_;
};

} // namespace weir::child
