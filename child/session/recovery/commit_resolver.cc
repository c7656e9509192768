#include "child/session/recovery/commit_resolver.h"

#include "child/protocol/local_replies.h"
#include "child/state/overruled_state.h"
#include "common/base/number.h"
#include "common/base/service_settings.h"
#include "common/base/sqlstate.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"

namespace weir::child {

// pgweir must be able to give the whole reply itself.
bool CommitResolver::is_plain_commit(const Batch& batch) const {
  if (!core_.transaction.on_primary() || core_.transaction.status() != 'T' || !batch.complete() ||
      !core_.exchange.at_sync_point() ||
      batch.any([](auto& item) { return item.parses_named() || item.what == Sent::Close; }))
    return false;
  const StatementList statements = statements_of(batch);
  return statements.size() == 1 && statements[0]->kind == parser::StatementKind::Commit &&
         !statements[0]->transaction.chain;
}

void CommitResolver::on_xid_row(Bytes body) {
  const auto row = wire::parse_data_row(body);
  if (!row || row->values.size() != 2 || !row->values[0] || !core_.transaction.on_primary()) return;
  commit_ = {.xid = parse_number<std::uint64_t>(*row->values[0]).value_or(0),
             .time_us = parse_number<std::int64_t>(row->values[1].value_or(""), 16),
             .timeline = client_.node(core_.transaction.node()).endpoint.server.timeline};
}

bool CommitResolver::begin(int node, Error unknown) {
  if (!knows_xid() || core_.exchange.running().size() != 1 || core_.exchange.reply_begun())
    return false;
  lost_ = std::make_unique<LostCommit>(
      LostCommit{node, client_.now(), core_.exchange.replies().outstanding(), std::move(unknown)});
  return true;
}

AskOutcome CommitResolver::next_step() const {
  const auto waited = std::chrono::duration_cast<Milliseconds>(client_.now() - lost_->since);
  return whom_to_ask(client_.nodes(), lost_->node, commit_, waited,
                     core_.wait_deadline() <= client_.now());
}

SetupQueryPtr CommitResolver::query(Backend& primary,
                                    std::function<void(std::string_view)> done) const {
  // txid_status() rejects an ID that the server has not reached.
  const std::string sql = fmt::format(
      "SELECT CASE WHEN {0} < txid_snapshot_xmax(txid_current_snapshot()) THEN txid_status({0}) END, "
      "encode(timestamptz_send(pg_last_xact_replay_timestamp()), 'hex')",
      commit_.xid);
  auto answered = [commit = commit_, done = std::move(done)](InternalResult& result) {
    const bool is_valid = !result.error && result.rows.size() == 1 && result.rows[0].size() == 2;
    const std::string status = is_valid ? result.rows[0][0].value_or("") : "";
    const std::string replayed = is_valid ? result.rows[0][1].value_or("") : "";
    done(proved_status(status, commit, parse_number<std::int64_t>(replayed, 16)));
    return SetupOutcome::Release;
  };
  return setup_sql(primary, with_safe_path(sql), std::move(answered));
}

std::optional<Error> CommitResolver::answer(std::string_view status) {
  const std::unique_ptr<LostCommit> lost = std::move(lost_);
  client_.write_log(log::Level::Log,
                    "outcome of transaction {}, which was committing when node {} was lost: {}",
                    std::exchange(commit_.xid, 0), lost->node, status.empty() ? "unknown" : status);
  if (status == "aborted")
    return make_fatal(sqlstate::kConnectionFailure,
                      "server connection was lost; the transaction was not committed",
                      lost->unknown.detail, "Retry the transaction.");
  if (status != "committed") return std::move(lost->unknown);
  std::string out;
  for (const Sent message : lost->unanswered) encode_empty_reply(out, message, "COMMIT");
  wire::encode_ready_for_query(out, 'I');
  core_.output.write(out);
  core_.transaction.on_local_ready('I', false);
  return std::nullopt;
}

} // namespace weir::child
