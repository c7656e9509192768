// A strict read that runs on its standby while the primary is sampled, so that it takes one round
// trip (rule 39). Its reply stays with the connection until the sample arrives. It is passed on if
// the standby had replayed that sample before the read began. Otherwise it is discarded, and the
// read runs again after an ordinary wait.
#pragma once

#include "child/session/routing/causal_reads.h"

namespace weir::child {

class EarlyRead {
public:
  static constexpr std::string_view kPositionQuery =
      "SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() END, "
      "pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot())";

  EarlyRead(SessionCore& core, const CausalReads& causal, WaitingRead& session)
      : core_(core), client_(core.client), causal_(causal), session_(session) {}

  // For a batch whose attempt is_early(). Notes the standby's position, and requests the sample.
  void before_send(const Backend& backend);
  // If true, kPositionQuery must run on the connection just before the read.
  bool take_position_query();
  // The body of its DataRow; empty if it has failed.
  void on_position(Backend& backend, Bytes row);
  // True while its reply must not be read. The session is resumed when that may have changed.
  // A read that fails its test leaves its exchange discarding.
  bool holds_reply(const Backend& backend);
  // The server may have finished the read, so a cancel request must also apply to its next run.
  void on_cancel();
  bool take_cancel() { return std::exchange(is_canceled_, false); }

private:
  enum class Verdict : std::uint8_t { Pending, Current, Stale };
  Verdict judge(const Backend& backend) const;
  bool has_sample(const ProbedReplay& position) const;
  void await_sample();
  void settle(bool is_current);

  SessionCore& core_;
  const ClientContext& client_;
  const CausalReads& causal_;
  WaitingRead& session_;
  ProbedReplay known_;   // of the standby, before the read was sent
  ProbedReplay queried_; // the same, or the result of kPositionQuery
  bool awaits_position_ = false;
  std::int64_t sent_at_us_ = 0;
  bool is_canceled_ = false;
};

} // namespace weir::child
