#include "child/session/setup/primary_anchor.h"

#include "child/state/server_timeouts.h"

namespace weir::child {
namespace {

// The anchor is idle while the client is busy on a standby. pgweir enforces the limit itself.
constexpr std::string_view kLiftTimeout =
    "; SAVEPOINT pgweir_anchor; SET LOCAL idle_in_transaction_session_timeout = 0";
constexpr std::string_view kRestoreTimeout = "ROLLBACK TO pgweir_anchor; RELEASE pgweir_anchor";
// It takes no snapshot, so the client can still choose the transaction's modes.
constexpr std::string_view kShowLevel = "SHOW transaction_isolation";

// The server's default can have changed since the login.
bool is_read_committed(const InternalResult& result) {
  return result.rows.size() == 1 && result.rows[0].size() == 1 &&
         is_one_of(result.rows[0][0].value_or(""), "read committed", "read uncommitted");
}

} // namespace

bool PrimaryAnchor::names_level(const Batch& batch) const {
  constexpr auto kUnset = parser::TransactionModes::Isolation::Unset;
  return (!core_.transaction.idle() && core_.state.block_modes().isolation != kUnset) ||
         batch.any_executed([](const parser::Statement& one) {
           return is_begin(one) && one.transaction.isolation != kUnset;
         });
}

SetupQueryPtr PrimaryAnchor::next_query(Backend& primary, const Batch& batch) {
  using enum SplitState::Anchor;
  SplitState& split = core_.transaction.split();
  if (core_.transaction.on_primary()) {
    return setup_sql(primary, kShowLevel, [&split](InternalResult& result) {
      split.set_anchor(is_read_committed(result) ? Complete : Refused);
      return result.error ? SetupOutcome::Refuse : SetupOutcome::Continue;
    });
  }
  if (auto query = sync_.replay(primary, batch)) return query;
  const bool lifts =
      server_timeouts(core_.state, client_.login->timeouts).idle_in_transaction.count() > 0;
  const bool checks = !names_level(batch);
  std::string sql = "BEGIN";
  if (lifts) sql += kLiftTimeout;
  if (checks) (sql += "; ") += kShowLevel;
  return setup_sql(primary, sql, [this, &primary, lifts, checks](InternalResult& result) {
    if (result.error) return SetupOutcome::Refuse;
    if (checks && !is_read_committed(result)) {
      core_.transaction.split().set_anchor(Refused);
    } else {
      core_.transaction.split().open_anchor(primary.node(), primary.serial, client_.now(), lifts);
    }
    return SetupOutcome::Continue;
  });
}

std::vector<std::string> PrimaryAnchor::continuation() const {
  constexpr std::string_view kBegin = "BEGIN";
  std::vector<std::string> statements;
  if (core_.transaction.split().lifts_idle_timeout()) statements.emplace_back(kRestoreTimeout);
  for (const std::string& sql : core_.state.block()) {
    if (sql == kBegin || sql == "COMMIT AND CHAIN") continue;
    statements.push_back(sql.starts_with(kBegin) ? "SET TRANSACTION" + sql.substr(kBegin.size())
                                                 : sql);
  }
  return statements;
}

} // namespace weir::child
