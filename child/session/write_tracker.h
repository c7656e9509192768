// What a session has written, for disable_load_balance_on_write.
#pragma once

#include "child/protocol/exchange.h"
#include "child/routing/route_plan.h"
#include "child/session/client_context.h"
#include "child/state/transaction.h"
#include "lb/written_tables.h"

namespace weir::child {

class WriteTracker {
public:
  WriteTracker(const ClientContext& client, const Transaction& transaction,
               const Exchange& exchange)
      : client_(client), transaction_(transaction), exchange_(exchange) {}

  // Call after the exchange has recorded the batch.
  void on_sent(const Batch& batch, const RoutePlan& plan);
  // `executed`: the text is a prepared statement that EXECUTE runs.
  void add(const Resolution& text, bool executed);
  // Shares the written tables with all children. Call before the client sees a completion.
  void publish();

  // Why earlier writes keep this read on the primary.
  std::optional<lb::Reason> objection(const Resolution& text) const;
  // Reads of an open transaction may run on a standby.
  bool allows_reads_aside() const;
  bool keeps_reads() const { return keeps_reads_; }
  bool keeps_transactions() const { return keeps_transactions_; }
  bool idle() const { return written_.none(); }

  void save(SessionSnapshot& snapshot) const {
    snapshot.reads_kept = keeps_reads_;
    snapshot.transactions_kept = keeps_transactions_;
  }
  void restore(const SessionSnapshot& snapshot) {
    keeps_reads_ = snapshot.reads_kept;
    keeps_transactions_ = snapshot.transactions_kept;
  }

private:
  lb::WriteKeeps mode() const { return client_.policy().write_keeps(); }

  const ClientContext& client_;
  const Transaction& transaction_;
  const Exchange& exchange_;
  lb::WrittenTables written_; // by the current transaction
  bool keeps_reads_ = false;
  bool keeps_transactions_ = false;
};

} // namespace weir::child
