#include "child/session/setup/anchor_setup.h"

#include "child/routing/tie_use.h"

namespace weir::child {
namespace {

using IdleTimeout = SplitState::IdleTimeout;

constexpr std::string_view kLiftAnchorTimeout =
    "SAVEPOINT pgweir_anchor; SET LOCAL idle_in_transaction_session_timeout = 0";
constexpr std::string_view kRestoreAnchorTimeout =
    "ROLLBACK TO pgweir_anchor; RELEASE pgweir_anchor";

// Empty if the result has no such row.
std::string_view shown_value(const InternalResult& result, std::size_t row) {
  if (row >= result.rows.size() || result.rows[row].size() != 1) return {};
  return result.rows[row][0] ? *result.rows[row][0] : std::string_view();
}

bool names_isolation_level(const SessionCore& core, const Batch& batch) {
  constexpr auto kUnset = parser::TransactionModes::Isolation::Unset;
  return (!core.transaction.idle() && core.state.block_modes().isolation != kUnset) ||
         batch.any_executed([](const parser::Statement& one) {
           return is_begin(one) && one.transaction.isolation != kUnset;
         });
}

} // namespace

// SHOW takes no snapshot, so the client can still choose the transaction's modes.
SetupQueryPtr AnchorSetup::open(Backend& primary, const Batch& batch) {
  const bool is_open = core_.transaction.on_primary();
  if (is_open) {
    if (auto query = adjust_idle_timeout(primary, batch)) return query;
  }
  const bool lifts = core_.server_timeouts().idle_in_transaction.count() > 0;
  std::string sql = is_open ? "" : "BEGIN; ";
  sql += "SHOW idle_in_transaction_session_timeout";
  if (is_open || !names_isolation_level(core_, batch)) sql += "; SHOW transaction_isolation";
  if (lifts) (sql += "; ") += kLiftAnchorTimeout;
  return setup_sql(primary, sql, [this, &primary, lifts](InternalResult& result) {
    return result.error ? SetupOutcome::Refuse : on_opened(primary, result, lifts);
  });
}

SetupOutcome AnchorSetup::on_opened(Backend& primary, const InternalResult& result,
                                    bool has_lifted) {
  const std::string_view limit = shown_value(result, 0);
  const IdleTimeout unlifted = limit == "0" ? IdleTimeout::Unseen : IdleTimeout::Running;
  split_.set_idle_timeout(has_lifted ? IdleTimeout::Lifted : unlifted);
  if (adopt_idle_default(core_.state, limit, client_.login->timeouts)) core_.timers.schedule();
  if (!is_one_of(shown_value(result, 1), "", "read committed", "read uncommitted")) {
    split_.set_anchor(SplitState::Anchor::Refused);
    if (!core_.transaction.on_primary()) split_.set_idle_timeout(IdleTimeout::Unseen);
  } else if (core_.transaction.on_primary()) {
    split_.set_anchor(SplitState::Anchor::Complete);
  } else {
    split_.open_anchor(primary.serial, client_.now());
  }
  return SetupOutcome::Continue;
}

std::vector<std::string> AnchorSetup::continuation() const {
  constexpr std::string_view kBegin = "BEGIN";
  std::vector<std::string> statements;
  if (split_.idle_timeout() == IdleTimeout::Lifted) statements.emplace_back(kRestoreAnchorTimeout);
  for (const std::string& sql : core_.state.block()) {
    if (sql == kBegin || sql == "COMMIT AND CHAIN") continue;
    statements.push_back(sql.starts_with(kBegin) ? "SET TRANSACTION" + sql.substr(kBegin.size())
                                                 : sql);
  }
  return statements;
}

void AnchorSetup::on_continued() {
  split_.set_anchor(SplitState::Anchor::Complete);
  if (split_.idle_timeout() == IdleTimeout::Lifted) split_.set_idle_timeout(IdleTimeout::Running);
}

void AnchorSetup::end_unused() {
  const std::uint64_t serial = split_.take_unused_anchor();
  if (serial == 0) return;
  Backend* anchor = core_.connections.find([serial](Backend& one) { return one.serial == serial; });
  if (anchor == nullptr || anchor->status == 'I' || core_.is_in_use(*anchor)) return;
  std::string message;
  wire::encode_query(message, "ROLLBACK");
  anchor->send(message);
  anchor->anticipate({});
}

SetupQueryPtr AnchorSetup::adjust_idle_timeout(Backend& backend, const Batch& batch) {
  const auto run = [](Backend& primary, std::string_view sql) {
    return setup_sql(primary, sql, [](InternalResult& result) {
      return result.error ? SetupOutcome::Disconnect : SetupOutcome::Continue;
    });
  };
  const bool is_open = core_.transaction.on_primary();
  Backend* primary = is_open ? core_.connections.at(core_.transaction.node()) : core_.anchor();
  if (primary == nullptr) return nullptr;
  const bool is_lifted = split_.idle_timeout() == IdleTimeout::Lifted;
  if (primary == &backend) {
    if (!is_open || !is_lifted) return nullptr;
    split_.set_idle_timeout(IdleTimeout::Running);
    // An error has undone the setting, and the end of the transaction will.
    const bool ends_anyway = primary->status != 'T' || begins_with_end(batch);
    return ends_anyway ? nullptr : run(*primary, kRestoreAnchorTimeout);
  }
  // ConnectionSetup lifts it for good when a transaction with ties moves.
  if (is_lifted || core_.transaction.ties().any() || primary->status != 'T') return nullptr;
  const bool is_running = split_.idle_timeout() == IdleTimeout::Running ||
                          (is_open && core_.server_timeouts().idle_in_transaction.count() > 0);
  if (!is_running || core_.connections.is_busy(*primary)) return nullptr;
  split_.set_idle_timeout(IdleTimeout::Lifted);
  return run(*primary, kLiftAnchorTimeout);
}

} // namespace weir::child
