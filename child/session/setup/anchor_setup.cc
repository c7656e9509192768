#include "child/session/setup/anchor_setup.h"

#include "child/routing/tie_use.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using Anchoring = SplitState::Anchoring;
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

constexpr std::string_view kChain = "COMMIT AND CHAIN";

// With the modes of the client's BEGIN, which is in the batch if the transaction is idle.
std::string begin_of(const SessionCore& core, const Batch& batch) {
  if (!core.transaction.idle() && !core.state.block().empty()) return core.state.block().front();
  parser::TransactionModes modes;
  batch.any_executed([&](const parser::Statement& one) {
    if (is_begin(one)) modes = one.transaction;
    return is_begin(one);
  });
  return with_modes("BEGIN", modes);
}

bool names_isolation_level(const SessionCore& core, const Batch& batch) {
  constexpr auto kUnset = parser::TransactionModes::Isolation::Unset;
  return (!core.transaction.idle() && core.state.block_modes().isolation != kUnset) ||
         batch.any_executed([](const parser::Statement& one) {
           return is_begin(one) && one.transaction.isolation != kUnset;
         });
}

// The client may cancel it, and its statement would have waited for the same locks.
SetupQueryPtr as_lock_wait(SetupQueryPtr query) {
  query->takes_locks = query->is_cancelable = true;
  return query;
}

} // namespace

SetupQueryPtr AnchorSetup::open(Backend& primary, const Batch& batch, const RoutePlan& plan) {
  if (!core_.transaction.on_primary()) {
    Locks locks = locks_for(plan);
    return &primary == core_.anchor() ? add_locks(primary, std::move(locks))
                                      : begin(primary, batch, std::move(locks));
  }
  const bool needs_defaults =
      split_.reads_aside() && !split_.has_read() && split_.anchoring() != Anchoring::Complete;
  if (!needs_defaults) return add_locks(primary, locks_for(plan));
  if (auto query = adjust_idle_timeout(primary, batch)) return query;
  return begin(primary, batch, locks_for(plan));
}

// PREPARE needs no privilege on the relations, and plans nothing.
AnchorSetup::Locks AnchorSetup::locks_for(const RoutePlan& plan) const {
  Locks locks{.anchored_texts = core_.anchor() != nullptr ? split_.anchored_texts() : 1};
  for (const auto& [relation, key] : missing_locks(core_, plan)) {
    locks.sql += locks.keys.empty() ? "PREPARE pgweir_lock AS SELECT FROM " : ", ";
    if (!relation->schema.empty()) locks.sql += double_quoted(relation->schema) + '.';
    locks.sql += fmt::format("{} t{}", double_quoted(relation->name), locks.keys.size());
    locks.keys.push_back(key);
  }
  if (locks.keys.empty()) return locks;
  locks.sql += "; DEALLOCATE pgweir_lock";
  if (core_.transaction.on_primary()) return locks;
  const std::vector<std::string>& block = core_.state.block();
  for (const std::size_t end = texts_before_locks(block); locks.anchored_texts < end;) {
    const std::string& sql = block[locks.anchored_texts++];
    if (sql != kChain) locks.settings += sql + "\n; ";
  }
  return locks;
}

// SHOW takes no snapshot, so a client that has not read a table can still choose its modes.
SetupQueryPtr AnchorSetup::begin(Backend& primary, const Batch& batch, Locks locks) {
  const bool is_open = core_.transaction.on_primary();
  const bool lifts = core_.server_timeouts().idle_in_transaction.count() > 0;
  std::string sql = is_open ? "" : begin_of(core_, batch) + "; ";
  sql += "SHOW idle_in_transaction_session_timeout";
  const bool shows_level = is_open || !names_isolation_level(core_, batch);
  if (shows_level) sql += "; SHOW transaction_isolation";
  const bool has_locks = !locks.sql.empty();
  if (has_locks) sql += fmt::format("; {}{}", locks.settings, locks.sql);
  if (lifts) (sql += "; ") += kLiftAnchorTimeout;
  auto opened = [=, this, &primary, locks = std::move(locks)](InternalResult& result) {
    // The client's statement would have failed in the same way, and has aborted its transaction.
    if (result.error && (is_open || !has_locks)) return SetupOutcome::Refuse;
    result.rows.resize(shows_level ? 2 : 1); // set_config() returns a row too
    if (!result.error) on_opened(primary, result, lifts);
    on_locked(primary, locks, result);
    return SetupOutcome::Continue;
  };
  SetupQueryPtr query = setup_sql(primary, sql, std::move(opened));
  return has_locks ? as_lock_wait(std::move(query)) : std::move(query);
}

// The second query ends the savepoint whether or not the first has failed. A lock survives RELEASE,
// but not the ROLLBACK TO that restores the idle timeout.
SetupQueryPtr AnchorSetup::add_locks(Backend& primary, Locks locks) {
  const bool was_lifted = split_.idle_timeout() == IdleTimeout::Lifted;
  const bool lifts = split_.idle_timeout() != IdleTimeout::Unseen ||
                     core_.server_timeouts().idle_in_transaction.count() > 0;
  std::string messages;
  wire::encode_query(
      messages,
      fmt::format("{}{}{}SAVEPOINT pgweir_lock; {}; RELEASE pgweir_lock; SAVEPOINT pgweir_lock",
                  was_lifted ? kRestoreAnchorTimeout : "", was_lifted ? "; " : "", locks.settings,
                  locks.sql));
  wire::encode_query(messages, fmt::format("ROLLBACK TO pgweir_lock; RELEASE pgweir_lock; {}",
                                           lifts ? kLiftAnchorTimeout : ""));
  auto locked = [this, &primary, lifts, locks = std::move(locks)](InternalResult& result) {
    if (result.error && result.status != 'T') return SetupOutcome::Disconnect;
    if (lifts) split_.set_idle_timeout(IdleTimeout::Lifted);
    on_locked(primary, locks, result);
    return SetupOutcome::Continue;
  };
  return as_lock_wait(setup_messages(primary, std::move(messages), std::move(locked), 2));
}

// After other errors the batch runs on the primary, which then reports its own.
void AnchorSetup::on_locked(Backend& primary, const Locks& locks, const InternalResult& result) {
  constexpr std::string_view kLockNotAvailable = "55P03";
  constexpr std::string_view kDuplicateStatement = "42P05"; // an error came before DEALLOCATE
  split_.set_anchored_texts(locks.anchored_texts, !result.parameters.empty());
  if (!result.error) {
    for (const std::uint64_t key : locks.keys) split_.add_lock(key);
  } else if (is_one_of(result.error->sqlstate, sqlstate::kQueryCanceled, kLockNotAvailable)) {
    lock_error_ = std::make_unique<Error>(*result.error);
  } else {
    if (result.error->sqlstate == kDuplicateStatement) primary.taint(CloseCause::SetupFailed);
    core_.attempt.require_primary(lb::Reason::TableLocks);
  }
}

void AnchorSetup::on_opened(Backend& primary, const InternalResult& result, bool has_lifted) {
  const std::string_view limit = shown_value(result, 0);
  const IdleTimeout unlifted = limit == "0" ? IdleTimeout::Unseen : IdleTimeout::Running;
  split_.set_idle_timeout(has_lifted ? IdleTimeout::Lifted : unlifted);
  if (adopt_idle_default(core_.state, limit, client_.login->timeouts)) core_.timers.schedule();
  if (!is_one_of(shown_value(result, 1), "", "read committed", "read uncommitted")) {
    core_.transaction.go_without_anchor(Anchoring::Refused);
    if (!core_.transaction.on_primary()) split_.set_idle_timeout(IdleTimeout::Unseen);
  } else if (core_.transaction.on_primary()) {
    core_.transaction.go_without_anchor(Anchoring::Complete);
  } else {
    core_.transaction.open_anchor(primary.serial, client_.now());
  }
}

std::vector<std::string> AnchorSetup::continuation() const {
  std::vector<std::string> statements;
  if (split_.idle_timeout() == IdleTimeout::Lifted) statements.emplace_back(kRestoreAnchorTimeout);
  const std::vector<std::string>& block = core_.state.block();
  for (std::size_t i = split_.anchored_texts(); i < block.size(); ++i) {
    if (block[i] != kChain) statements.push_back(block[i]);
  }
  return statements;
}

void AnchorSetup::on_continued() {
  core_.transaction.continue_in_anchor();
  if (split_.idle_timeout() == IdleTimeout::Lifted) split_.set_idle_timeout(IdleTimeout::Running);
}

void AnchorSetup::end_unused() {
  const std::uint64_t serial = core_.transaction.take_unused_anchor();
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
