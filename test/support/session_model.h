// Predicts the replies of a PostgreSQL session to a small set of statements. It does no I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "test/support/raw_client.h"

namespace weir::test::model {

// Creates the tables that the statements use, in the schema "model".
extern const char* const kSchemaSql;

// The value to give PARAMETER so that a Read returns SETTING.
std::string parameter_value(const std::string& parameter, const std::string& setting);

enum class Sql : std::uint8_t {
  Read,  // the argument is the number of rows; each has the value and, unless it is 1, the setting
  Write, // inserts its value into model.writes
  Sleep,
  Ddl,
  Set, // the argument is the new setting
  SetLocal,
  SyntaxError,
  UnknownTable,
  DivisionByZero,
  Begin,
  Commit,
  Rollback,
  Savepoint, // the argument is the name
  Release,
  RollbackTo,
  CopyIn, // of its value, into model.writes
  CopyOut // of one row
};

struct Statement {
  Sql kind = Sql::Read;
  std::string argument{};

  bool takes_value() const { return kind == Sql::Read || kind == Sql::Write; }
  // VALUE is a literal or "$1". PARAMETER holds the setting: application_name, TimeZone or a custom
  // parameter.
  std::string text(const std::string& value, const std::string& parameter) const;
};

// A Query message counts as one Simple for each of its statements, and a Sync.
enum class Step : std::uint8_t {
  Simple,
  Parse,
  Describe,
  Close,
  Bind, // always of the unnamed portal
  DescribePortal,
  Execute,
  Sync
};

struct Request {
  Step step = Step::Sync;
  std::string name{};    // of the prepared statement
  Statement statement{}; // Simple and Parse
  std::string value{};   // Simple and Bind; empty if there is none
};

// The values that model.writes must contain, and those that it may contain.
struct Writes {
  std::set<std::string> acknowledged;
  std::set<std::string> in_doubt;
};

// The injected faults that may affect a reply.
struct Faults {
  bool cancel = false;
  bool termination = false;
};

class Session {
public:
  // SETTING is the value at login. Every later value must begin with it.
  Session(const std::string& setting, Writes& writes);

  void expect(const Request& request) { pending_.push_back(request); }
  // Returns what was expected if REPLY is wrong. After that, only abandon() may be called.
  std::optional<std::string> check(const Message& reply, Faults faults);
  // The client will not learn the outcome of the pending requests.
  void abandon();

  std::size_t pending() const { return pending_.size(); }
  char status() const { return status_; }
  const std::map<std::string, Statement>& statements() const { return statements_; }

private:
  using Replies = std::vector<std::string>; // fnmatch() patterns for outline()

  // What a rollback restores. The settings are patterns too.
  struct Level {
    std::string savepoint;
    std::string setting;
    std::string setting_after_commit;
    std::vector<std::string> writes;
  };

  Replies replies_to(const Request& request) const;
  Replies replies_to_parse(const Request& request) const;
  Replies replies_to_run(const Statement& statement, const std::string& value) const;
  bool is_refused(const Statement& statement) const;
  bool uses_refused_statement() const; // before the next Execute
  bool is_fault(const Message& reply, Faults faults) const;
  std::optional<std::string> check_ready(char status);
  std::size_t find_savepoint(const std::string& name) const; // 0 if there is none
  void complete(const Request& request);
  void run(const Statement& statement, const std::string& value);
  void on_fault();
  void on_error();
  void end_transaction(bool commit);

  Writes& writes_;
  std::string login_setting_;
  std::string reported_; // application_name in the last ParameterStatus
  std::deque<Request> pending_;
  std::size_t replies_seen_ = 0; // of the first pending request
  std::map<std::string, Statement> statements_;
  Request portal_;
  char status_ = 'I';
  Level current_;
  std::vector<Level> saved_;      // the start of the transaction, then its savepoints
  bool status_in_doubt_ = false;  // a fault has interrupted BEGIN, COMMIT or ROLLBACK
  bool may_lack_server_ = false;  // since the last fault, no read has run outside a transaction
  bool unnamed_in_doubt_ = false; // a fault may have dropped the unnamed statement
};

} // namespace weir::test::model
