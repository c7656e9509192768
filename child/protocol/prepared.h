// Statements that a client has prepared with Parse or with SQL's PREPARE, and what is under way
// with their names.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/protocol/server_statements.h"
#include "child/protocol/statement_registry.h"
#include "parser/facts_cache.h"

namespace weir::child {

using FactsPtr = std::shared_ptr<const parser::Entry>;

// What the meaning of a text may hang on when it is prepared, beside the text: what its names mean,
// and what it makes of its literals.
struct PreparedUnder {
  std::uint64_t state = 0;   // version of the session's state
  std::uint64_t catalog = 0; // the catalogue's epoch
  bool local = false;        // SET LOCAL had been used in the transaction
  bool operator==(const PreparedUnder&) const = default;
};

struct PreparedStatement {
  std::string name; // empty: the unnamed one
  // the whole Parse message, to prepare it on another node; empty: too large to be kept
  std::string parse_message;
  // what servers know it as while connections are lent by the transaction; null if it has no name
  SharedStatementPtr shared;
  // by which a server read it (parse_settings()), if it has a name; none: they are not known
  std::optional<std::string> settings;
  bool by_sql = false;      // by PREPARE: there is a text instead, and facts of kind Prepare
  std::string prepare_text; // the whole PREPARE statement; empty: must not be run anywhere else
  PreparedUnder under;
  FactsPtr facts;                       // null: a PREPARE too long to be kept
  std::uint64_t generation = 0;         // a name may be used again for another statement
  mutable bool primary_pattern = false; // follows the configuration
  bool infers_types = false;            // its Parse may leave the type of a parameter to the server
  mutable ResultShape shape = 0;        // as the client was last told

  // The text in the message. Empty if that was not kept.
  std::string_view text() const;
  // An estimate, in bytes.
  std::size_t memory() const;
};
using PreparedPtr = std::shared_ptr<const PreparedStatement>;

// The statements of a session by name. What was sent and is not answered yet counts as if it had
// succeeded, until the server says otherwise.
class StatementNames {
public:
  PreparedPtr find(std::string_view name) const;
  // ... if it is one of Parse: Bind and Describe of the other kind are for the primary, which has
  // it.
  PreparedPtr find_parsed(std::string_view name) const;
  bool is_by_sql(std::string_view name) const;
  // A Parse of NAME is under way, under that name (one of pgweir's own included).
  bool is_pending(std::string_view name) const;
  std::size_t size() const { return names_.size(); }
  bool empty() const { return names_.empty() && pending_.empty(); }
  bool nothing_pending() const { return pending_.empty(); }
  // Those that exist, by name.
  const NameMap<PreparedPtr>& known() const { return names_; }

  // A statement of pgweir's own (SHOW POOL_*), which no server has.
  void define(PreparedPtr statement);
  void parse_sent(PreparedPtr statement, bool hidden) {
    parse_sent(std::move(statement), hidden, false, 0);
  }
  // ... under its shared name.
  // CATALOG: the catalogue's epoch.
  void shared_parse_sent(PreparedPtr statement, bool hidden, std::uint64_t catalog) {
    parse_sent(std::move(statement), hidden, true, catalog);
  }
  bool is_shared_pending(std::uint64_t number) const;
  // What the client calls the shared statement of that NUMBER: the latest of its names; empty if
  // there is none.
  std::string name_of_shared(std::uint64_t number) const;
  // A statement that cannot be prepared again somewhere else.
  bool has_unrepeatable() const { return unrepeatable_ != 0; }
  // An estimate, in bytes, for the named statements.
  std::size_t memory() const { return memory_; }
  std::size_t pending() const { return pending_.size(); }
  // rollback() undoes all changes since checkpoint(), unless commit() was called first.
  void checkpoint() { undo_.emplace(); }
  void commit() { undo_.reset(); }
  void rollback();
  void close_sent(std::string name, bool hidden);
  // The client's Close was sent under another name, so it closes nothing on the server.
  void renamed_close_sent(std::string name);
  // A Parse or Close whose reply changes none of the names.
  void unrelated_sent() { close_sent(std::string(1, '\0'), true); }
  // A Close of this shared statement was sent. Replies to earlier Parses no longer record it.
  void shared_close_sent(std::uint64_t number);
  // The oldest of what was sent has succeeded on BACKEND.
  void succeeded(ServerStatements& backend);
  // ... which was the only one, without a name, and BACKEND is another session's next: it has the
  // statement of nobody.
  void unnamed_succeeded(ServerStatements& backend);
  // The COUNT oldest were skipped by the server after an error. FIRST_FAILED: the first of them is
  // what failed there; a Parse without a name has ended the unnamed statement all the same.
  void skipped(std::uint32_t count, bool first_failed);
  void drop_pending() {
    pending_.clear();
    index_.reset();
  }
  // A simple Query ends the unnamed statement.
  void forget_unnamed();
  void forget(std::string_view name);
  void forget_all();

private:
  struct Pending {
    PreparedPtr statement; // null: a Close
    std::string name;
    bool hidden = false;
    bool shared = false; // on the server under its shared name
    std::uint64_t catalog = 0;
    bool ended = false;   // ... and gone by what was sent behind it
    bool closed = false;  // the shared statement is closed by a later message
    bool renamed = false; // a Close
  };
  // The latest pending entry for each search, once there are too many to scan.
  struct Index {
    NameMap<const Pending*> visible;
    NameMap<const Pending*> own;
    boost::unordered_flat_map<std::uint64_t, const Pending*> shared;
  };
  void push(Pending pending);
  Pending pop();
  void parse_sent(PreparedPtr statement, bool hidden, bool shared, std::uint64_t catalog);
  // Null removes the name.
  void put(std::string_view name, PreparedPtr statement);

  NameMap<PreparedPtr> names_;
  std::size_t memory_ = 0;
  std::size_t unrepeatable_ = 0;
  std::optional<std::vector<std::pair<std::string, PreparedPtr>>> undo_;
  std::deque<Pending> pending_;
  std::unique_ptr<Index> index_;
  // shared ones by number, and their names: errors behind them name them
  std::vector<std::pair<std::uint64_t, std::string>> skipped_;
};

} // namespace weir::child
