// Random protocol messages for a client of test/support/session_model.h.
#pragma once

#include <fmt/format.h>

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "test/compare/random.h"
#include "test/support/connection.h"
#include "test/support/session_model.h"

namespace weir::test::model {

struct Outgoing {
  std::string bytes;
  std::string description;
  std::size_t requests = 1; // how many it adds to the model
  bool waits = false;       // the client reads all replies before it sends more
};

// Generates a pipeline of Query messages and extended-protocol batches, and adds it to the model.
// Most of it is valid; the model predicts the errors of the rest.
class PipelineBuilder {
public:
  // Each value begins with PREFIX, which must be unique.
  PipelineBuilder(compare::Random& random, Session& session, std::string prefix,
                  std::string parameter)
      : random_(random), session_(session), prefix_(std::move(prefix)),
        parameter_(std::move(parameter)), statements_(session.statements()),
        status_(session.status()) {}

  std::deque<Outgoing> build() {
    for (int n = count(); n > 0; --n)
      random_.chance(40) ? add_query(next_statements()) : add_batch();
    return std::move(messages_);
  }

  // One complete read in any form, such as may share a server connection with other clients' reads.
  std::deque<Outgoing> build_short_read() {
    const Statement read{Sql::Read, random_.below(300) == 0 ? "3" : "2"};
    if (random_.chance(40)) {
      add_query({read});
      return std::move(messages_);
    }
    const std::string name = random_.pick({"", "s1"});
    const bool is_prepared =
        !name.empty() && statements_.contains(name) && statements_.at(name).kind == Sql::Read;
    if (!is_prepared) add_parse(name, read);
    add_execution(name);
    add({Step::Sync}, msg::sync(), "Sync");
    return std::move(messages_);
  }

private:
  int count() { return random_.chance(65) ? 1 : random_.between(2, 4); }
  std::string new_value() { return fmt::format("{}.{}", prefix_, ++values_); }
  Sql one_of(std::initializer_list<Sql> kinds) {
    return kinds.begin()[random_.below(static_cast<int>(kinds.size()))];
  }

  Sql next_kind() {
    if (status_ == 'E' && random_.chance(70))
      return one_of({Sql::Rollback, Sql::Commit, Sql::RollbackTo});
    if (random_.chance(status_ == 'I' ? 2 : 45))
      return one_of({Sql::Commit, Sql::Commit, Sql::Commit, Sql::Rollback, Sql::Savepoint,
                     Sql::Savepoint, Sql::Savepoint, Sql::Release, Sql::RollbackTo, Sql::SetLocal});
    if (random_.chance(status_ == 'I' ? 15 : 1)) return Sql::Begin;
    if (random_.below(300) == 0) return Sql::Ddl; // more would keep all reads on the primary
    if (random_.chance(10))
      return one_of({Sql::SyntaxError, Sql::UnknownTable, Sql::DivisionByZero, Sql::Sleep});
    return one_of({Sql::Read, Sql::Read, Sql::Read, Sql::Read, Sql::Write, Sql::Write, Sql::Set});
  }

  Statement next_statement() {
    const Sql kind = next_kind();
    if (kind == Sql::Begin) status_ = 'T';
    if (kind == Sql::Commit || kind == Sql::Rollback) status_ = 'I';
    if (kind == Sql::Read) return {kind, random_.pick({"1", "1", "2", "3"})};
    if (kind == Sql::Set || kind == Sql::SetLocal) return {kind, new_value()};
    return {kind, random_.chance(80) ? "a" : "b"};
  }

  std::string describe(const Statement& statement, const std::string& value) const {
    if (statement.kind != Sql::Read) return statement.text(value, parameter_);
    return fmt::format("SELECT {} ... n <= {}", value, statement.argument);
  }

  std::vector<Statement> next_statements() {
    std::vector<Statement> statements;
    for (int n = count(); n > 0; --n) {
      Statement statement = next_statement();
      // A syntax error would also reject the statements before it.
      if (!statements.empty() && statement.kind == Sql::SyntaxError)
        statement.kind = Sql::UnknownTable;
      statements.push_back(statement);
    }
    return statements;
  }

  void add_query(const std::vector<Statement>& statements) {
    std::string text;
    std::string description = "Query ";
    for (const Statement& statement : statements) {
      const std::string value = new_value();
      session_.expect({Step::Simple, "", statement, value});
      text += statement.text("'" + value + "'", parameter_) + ";";
      description += describe(statement, value) + "; ";
    }
    session_.expect({Step::Sync});
    statements_.erase("");
    messages_.push_back({msg::query(text), description, statements.size() + 1});
  }

  void add_batch() {
    for (int n = count(); n > 0; --n) {
      const std::string name = random_.pick({"", "", "", "s1", "s2", "s3"});
      const int reuse_percent = name.empty() ? 20 : 60;
      if (!random_.chance(statements_.contains(name) ? reuse_percent : 2))
        add_parse(name, next_statement());
      if (random_.chance(15)) add({Step::Describe, name}, msg::describe('S', name), "Describe");
      if (random_.chance(90)) add_execution(name);
    }
    add({Step::Sync}, msg::sync(), "Sync");
  }

  void add_parse(const std::string& name, const Statement& statement) {
    if (random_.chance(!name.empty() && statements_.contains(name) ? 95 : 3))
      add({Step::Close, name}, msg::close('S', name), "Close");
    statements_[name] = statement;
    add({Step::Parse, name, statement}, msg::parse(name, statement.text("$1", parameter_)),
        "Parse [" + describe(statement, "$1") + "]");
  }

  void add_execution(const std::string& name) {
    const bool has_value = statements_.contains(name) && statements_.at(name).takes_value();
    const std::string value = has_value ? new_value() : "";
    add({Step::Bind, name, {}, value}, msg::bind("", name, has_value ? Row{value} : Row{}),
        "Bind (" + value + ")");
    if (random_.chance(50)) add({Step::DescribePortal}, msg::describe('P', ""), "DescribePortal");
    add({Step::Execute}, msg::execute(""), "Execute");
  }

  void add(const Request& request, const std::string& bytes, const std::string& what) {
    session_.expect(request);
    messages_.push_back({bytes, what + " " + request.name});
    if (request.step != Step::Sync && random_.chance(request.step == Step::Parse ? 15 : 4))
      messages_.push_back({msg::flush(), "Flush", 0, random_.chance(70)});
  }

  compare::Random& random_;
  Session& session_;
  std::string prefix_;
  std::string parameter_;
  std::map<std::string, Statement> statements_; // this and status_ assume that nothing fails
  char status_;
  int values_ = 0;
  std::deque<Outgoing> messages_;
};

} // namespace weir::test::model
