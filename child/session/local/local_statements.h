// Answers the statements that drivers send around every request, so that a request that only reads
// needs no primary: DEALLOCATE of protocol-level statements, CLOSE ALL and UNLISTEN * with nothing
// to clear, and a SET that the primary has accepted before. Such a SET reaches the servers by
// replay (rule 1).
#pragma once

#include "child/protocol/local_replies.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class LocalStatements {
public:
  LocalStatements(SessionCore& core, SideEffectTracker& effects, ClientStatements& statements)
      : core_(core), client_(core.client), effects_(effects), statements_(statements) {}

  // Only while no replies are outstanding. Answers all of the batch, or nothing and leaves `out`
  // alone. Does not append ReadyForQuery.
  LocalReply execute(const Batch& batch, std::string& out);
  // After execute(): closes the deallocated statement on one more connection. Null when none is
  // left.
  SetupQueryPtr next_close();
  // The first exchange after execute() has ended on this connection.
  void on_ready(const Backend& backend, bool failed) {
    if (!learning_.key.empty()) learn(backend, failed);
  }

private:
  // A SET that was not known, and has gone to a server.
  struct Learning {
    std::string key;
    parser::SetChange change;
    std::uint64_t epoch = 0;
  };

  const parser::Statement* sole_statement(const Batch& batch) const;
  bool may_deallocate(const parser::Statement& statement) const;
  bool has_nothing_to_deallocate() const;
  bool has_nothing_to_clear() const;
  bool may_set(const parser::Statement& statement) const;
  LocalReply set(const Batch& batch, const parser::Statement& statement, std::string& out);
  void answer(const Batch& batch, std::string_view tag, std::string& out);
  void learn(const Backend& backend, bool failed);

  SessionCore& core_;
  const ClientContext& client_;
  SideEffectTracker& effects_;
  ClientStatements& statements_;
  std::string deallocated_;
  Learning learning_;
};

} // namespace weir::child
