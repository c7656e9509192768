// The prepared statements and portals as the client sees them, independent of any connection.
// Clients share a statement on the servers only if its text and the settings at Parse are equal.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/tracking/side_effect_tracker.h"

namespace weir::child {

class ClientStatements {
public:
  ClientStatements(SessionCore& core, const SideEffectTracker& effects)
      : core_(core), client_(core.client), effects_(effects) {}

  // Once for each batch: classifies its Query, or creates the statements of its Parse messages.
  void parse(Batch& batch);
  // After a reload or PGPOOL SET.
  void match_patterns_again() const;
  // Before each attempt to send: finds the name and the statement of each message.
  // `names_only` keeps the statements of the last call.
  void resolve(Batch& batch, bool names_only = false) const;
  // Replaces resolve() if the batch runs one query string to its end and does nothing else.
  // Returns the facts of that string, otherwise null.
  const FactsPtr* resolve_whole(Batch& batch) const;
  // The same, but a prepared statement must be one that any connection can have.
  const FactsPtr* resolve_single(Batch& batch) const;

  // Preparing it again now would give the same statement.
  bool is_current(const PreparedStatement& statement) const;
  // The settings that the server will parse the batch with, if they are known.
  std::optional<std::string> parse_settings(bool changed_in_batch) const;
  // A protocol message names a statement made by SQL PREPARE.
  bool names_sql_statement(const Batch& batch) const;
  // A Parse will fail, or not, depending on an earlier statement of the same name.
  bool parses_existing_name(const Batch& batch) const;
  // Statements were prepared in this transaction after code may have changed the settings.
  bool has_unread_settings() const { return unread_settings_; }
  bool idle() const { return portals_.empty() && !unread_settings_; }
  std::size_t memory() const { return core_.names.memory() + portal_memory_; }
  // memory() has increased since the last call.
  bool take_growth() { return std::exchange(checked_memory_, memory()) < memory(); }

  // Call after the exchange has recorded the message. `is_transient`: no portal outlasts the batch.
  void on_sent(const BatchItem& item, bool is_transient = false);
  // pgweir has answered the message itself.
  void on_local(const BatchItem& item);
  void on_local_error(const BatchItem& item) {
    if (item.what == Sent::Query || (item.parses() && item.name.empty()))
      core_.names.forget_unnamed();
  }
  // Replaces the statement by one whose Parse states the types of this ParameterDescription.
  PreparedPtr state_parameter_types(const PreparedPtr& statement, Bytes body);
  void on_completed(ServerStatements& server, const Exchange::Completion& done);
  // The RowDescription of a Query.
  void on_query_columns(Bytes body);
  void on_settings_read(const std::optional<std::string>& settings);
  // `found`: the names that SQL PREPARE has defined on the connection.
  void on_probed(ServerStatements& server, const std::vector<std::string>& found);
  void on_transaction_end() {
    if (!portals_.empty()) portals_.clear();
    portal_memory_ = 0;
    unread_settings_ = false;
  }

  bool can_save() const;
  void save(SessionSnapshot& snapshot) const;
  void restore(SessionSnapshot& snapshot);

private:
  struct Portal {
    PreparedPtr statement;
    bool has_run = false;
  };

  std::shared_ptr<PreparedStatement> create(std::string_view name);
  PreparedPtr from_parse(const Batch& batch, const BatchItem& item, bool settings_changed);
  bool may_change_reading(const Batch& batch, const BatchItem& item) const;
  void classify(PreparedStatement& statement) const;
  void on_prepare(ServerStatements& server, const parser::Statement& prepare,
                  const parser::StatementFacts& text);
  void count(shmem::Traffic kind, const BatchItem& item);
  void resolve_portal(const BatchItem* bind, BatchItem& item) const;
  void update_portals(const BatchItem& item);
  PreparedUnder conditions() const {
    return {core_.state.version(), client_.catalog_epoch(), core_.state.has_local()};
  }
  SharedStatementPtr share(const PreparedStatement& statement) const;

  SessionCore& core_;
  const ClientContext& client_;
  const SideEffectTracker& effects_;
  NameMap<Portal> portals_;
  std::size_t portal_memory_ = 0;
  std::size_t checked_memory_ = 0;
  PreparedPtr last_unnamed_;               // reused while the driver repeats the same Parse
  PreparedPtr last_typed_;                 // the same with its parameter types
  std::uint64_t last_unnamed_version_ = 0; // of ParseContext
  std::uint64_t generation_ = 0;
  bool unread_settings_ = false;
};

} // namespace weir::child
