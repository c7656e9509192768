// Answers transaction control while no server has the transaction: a BEGIN that is deferred until
// the first statement (rule 10), and everything in a transaction that was lost (rule 17).
#pragma once

#include "child/protocol/local_replies.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/routing/router.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

class LocalTransaction {
public:
  LocalTransaction(SessionCore& core, const Router& router, const StateSync& sync,
                   SideEffectTracker& effects, ClientStatements& statements)
      : core_(core), client_(core.client), router_(router), sync_(sync), effects_(effects),
        statements_(statements) {}

  bool may_handle(const Batch& batch) const {
    // With autosave, JDBC sends BEGIN without a Sync and then SAVEPOINT as a Query.
    const bool whole = batch.complete() || batch.end == Batch::End::BeforeQuery;
    return core_.transaction.lost() || (core_.transaction.node() < 0 && whole);
  }
  // A savepoint command must not get the error of a lost transaction. The client would take that
  // for the failure of a nested transaction, and go on.
  std::optional<Error> fatal_loss(const Batch& batch) const;
  // Answers all of the batch or nothing; `out` is meaningless in the second case. Does not append
  // ReadyForQuery.
  LocalReply execute(const Batch& batch, std::string& out);

private:
  struct Draft;
  // These return false if a server is needed.
  bool add_message(const Batch& batch, const BatchItem& item, Draft& draft);
  bool only_saves_time() const;
  bool add_statement(const FactsPtr& facts, Draft& draft);
  void add_error(const Error& error, Draft& draft);
  void apply(const Draft& draft);
  LocalReply end_lost(const Batch& batch, std::string& out);

  SessionCore& core_;
  const ClientContext& client_;
  const Router& router_;
  const StateSync& sync_;
  SideEffectTracker& effects_;
  ClientStatements& statements_;
};

} // namespace weir::child
