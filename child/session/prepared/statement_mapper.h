// Rewrites a batch for one connection. Statements that the connection lacks are prepared in the
// same write, so a failure makes the server skip the batch. On a shared connection each text
// exists once, under a name of pgweir's, for all clients.
#pragma once

#include "child/protocol/small_map.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

// It is PREPARE, EXECUTE or DEALLOCATE of one name, or contains an EXECUTE.
bool names_prepared(const parser::Statement& statement);
// The connection has the statement under the client's name.
bool has_own_copy(const ServerStatements& server, const PreparedStatement& statement);
// Appends the message under its planned name.
void append_renamed(std::string& out, const Batch& batch, const BatchItem& item);

class StatementMapper {
public:
  StatementMapper(SessionCore& core, const SideEffectTracker& effects)
      : core_(core), client_(core.client), effects_(effects) {}

  // Decides under which name each message goes to the connection.
  void plan(const Backend& backend, Batch& batch, const RoutePlan& route);
  // The batch uses a shared statement that the server may have lost or invalidated.
  static bool relies_on_server(const Batch& batch);

  bool may_prepare_at(const Batch& batch, std::size_t index) const {
    return index == 0 || (index <= last_position_ && batch.items[index - 1].what == Sent::Execute);
  }

  // These append messages to `out` and record them in the exchange.
  // Closes other clients' statements if the batch could read pg_prepared_statements.
  void hide_foreign(Backend& backend, const Batch& batch, const RoutePlan& route, std::string& out);
  // Prepares what has to precede the item with that index.
  void prepare(Backend& backend, const Batch& batch, std::size_t index, std::string& out);

  // True if the error only means that a shared statement must be prepared again.
  static bool on_error(ServerStatements& server, const Progress& failed, std::string_view sqlstate);
  // The ErrorResponse with the client's name for the statement. Empty if it needs no change.
  std::string translate_error(const Batch& batch, Bytes message, const Progress& failed,
                              std::string_view sqlstate) const;

private:
  // What plan() knows about the batch.
  struct Planned {
    SmallMap<std::string_view, bool> named_in_sql;
    SmallMap<std::uint64_t, bool> shared; // by an earlier message
  };

  Naming naming(const Backend& backend, const BatchItem& item, const RoutePlan& route,
                Planned& planned) const;
  Naming shared_naming(const Backend& backend, const BatchItem& item, Planned& planned) const;
  void prepare_shared(Backend& backend, const Batch& batch, const BatchItem& item,
                      std::string& out);
  void prepare_own(Backend& backend, const BatchItem& item, bool& done, std::string& out);
  bool is_stale(const Backend& backend, const BatchItem& item) const;
  void close_own(std::string_view name, std::string& out);
  void close_shared(Backend& backend, std::uint64_t number, std::string& out);
  void close_unusable(Backend& backend, std::string& out);

  SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  // Of the planned batch.
  std::size_t last_position_ = 0; // no statement is prepared after this item
  bool may_evict_ = false;
};

} // namespace weir::child
