// What a session has written, for causal reads, disable_load_balance_on_write and WritePredictor.
#pragma once

#include "analysis/written_tables.h"
#include "child/routing/recent_tables.h"
#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/pending_write.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class WriteTracker {
public:
  WriteTracker(const SessionCore& core, const SideEffectTracker& effects)
      : core_(core), client_(core.client), effects_(effects) {}

  // The server must not have the batch yet, or it could commit before its write is marked.
  void before_send(const Backend& backend, const Batch& batch, const RoutePlan& plan);
  // The same for the end of an oversize Query, whose text is known only now.
  void on_scanned(const Backend& backend, const Resolution& text);
  // `executed`: the text is a prepared statement that EXECUTE runs. `batch` is its batch, unless
  // the exchange has recorded that.
  void add(const Resolution& text, bool executed, const Batch* batch = nullptr);
  // For a statement that writes nothing, but may request a lock.
  void expect_lock_wait(const FactsPtr& facts);
  // The active connection has been closed.
  void on_closed() { pending_.abandon(); }
  // The next five must be called before the client sees the message. on_reply() is for any bytes
  // of the active connection.
  void on_reply(const Backend& backend) const { pending_.on_reply(backend, keys_); }
  void on_last_reply(const Backend& backend) { pending_.on_last_reply(backend); }
  void on_command_tag(std::string_view tag);
  void on_ready(bool transaction_ended);
  // The transaction has ended, or its outcome is unknown.
  void on_transaction_end();

  // When a write last completed that may have been committed, in monotonic milliseconds; 0 if none.
  std::int64_t last_write() const { return std::max(last_write_, suspected_write_); }
  // A SELECT with names that are not looked up yet counts as a write until verify() clears them.
  // Without WAL positions, it would otherwise keep the session's reads on the primary for good.
  bool has_suspects() const { return !suspects_.empty(); }
  // The current transaction may have written, apart from those suspects.
  bool has_known_write() const { return has_known_write_; }
  void verify() {
    if (has_suspects() && keys_.empty()) verify_suspects();
  }
  // Why earlier writes keep this read on the primary.
  std::optional<lb::Reason> objection(const Resolution& text) const;
  // Reads of an open transaction may run on a standby.
  bool allows_reads_aside() const;
  bool keeps_reads() const {
    return keeps_reads_ || (mode() == lb::WriteKeeps::Everything && effects_.found_write());
  }
  bool keeps_transactions() const {
    return keeps_transactions_ ||
           (mode() == lb::WriteKeeps::Transactions && effects_.found_write_in_transaction());
  }
  bool idle() const { return written_.empty() && keys_.empty(); }
  // The current transaction has neither written nor requested a lock.
  bool has_only_read() const { return idle() && !pending_.expects_cue(); }

  void save(SessionSnapshot& snapshot) const {
    snapshot.reads_kept = keeps_reads();
    snapshot.transactions_kept = keeps_transactions();
  }
  void restore(const SessionSnapshot& snapshot) {
    keeps_reads_ = snapshot.reads_kept;
    keeps_transactions_ = snapshot.transactions_kept;
    last_write_ = snapshot.last_write;
  }

private:
  lb::WriteKeeps mode() const { return client_.policy().write_keeps(); }
  void add_keys(std::span<const std::uint64_t> keys);
  void add_tables(const Resolution& text);
  void add_read_work(const Backend& backend);
  void add_unknown();
  void add_suspects(const Resolution& text);
  void verify_suspects();
  void apply_mode(const Resolution& text, bool executed, const Batch* batch);
  void publish();

  const SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  PendingWrite pending_{client_};
  // These five are of the current transaction.
  std::uint64_t opening_ = 0;  // see RoutePlan
  std::int64_t read_work_ = 0; // see WritePredictor
  lb::TableSet written_;       // for reads aside
  std::vector<std::uint64_t> keys_;
  std::uint64_t keys_epoch_ = 0; // of the catalog from which the first of keys_ was taken
  std::int64_t last_write_ = 0;
  std::vector<std::pair<lb::Unverified, ContextId>> suspects_;
  std::int64_t suspected_write_ = 0; // as last_write_, if one of suspects_ writes
  bool has_known_write_ = false;     // keys_ are not only due to suspects_
  bool cluster_wide_ = false;        // it has changed roles or databases
  bool keeps_reads_ = false;
  bool keeps_transactions_ = false;
};

} // namespace weir::child
