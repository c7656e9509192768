// One client connection of a history run, with the ways in which it can send a statement.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "test/support/connection.h"

namespace weir::test::history {

// Errors are returned, never reported to GoogleTest: most of them are the result of a fault.
class Session {
public:
  Session(const std::string& conninfo, int id, int proxy)
      : connection_(conninfo), id_(id), proxy_(proxy) {}

  const Connection& connection() const { return connection_; }
  bool ok() const { return connection_.ok(); }
  int id() const { return id_; }
  int proxy() const { return proxy_; }

  Answer simple(const std::string& sql) { return connection_.exec(sql); }
  Answer unnamed(const std::string& sql, const Row& parameters) {
    return connection_.exec_params(sql, parameters);
  }
  // These two prepare the statement at its first use.
  Answer named(const std::string& sql, const Row& parameters);
  Answer sql_execute(const std::string& sql, const Row& parameters);
  // Sends all statements, each with its own Sync, before it reads. Returns an answer for each.
  std::vector<Answer> pipeline(const std::vector<std::string>& statements);
  // Starts a statement, whose answer last_result() returns. Without parameters it is a simple
  // query.
  void send(const std::string& sql, const std::vector<std::string>& parameters = {});
  void cancel();
  Answer last_result();
  Answer copy_in(const std::string& table, const std::string& line);
  Answer copy_out(const std::string& query); // of one row
  // Waits briefly for notifications. Returns the payload of the last one, or "".
  std::string notification();
  // Ends the transaction, if one is open.
  void roll_back();

private:
  Connection connection_;
  int id_;
  int proxy_;
  std::map<std::string, std::string> names_; // of prepared statements, by method and SQL
  int prepared_ = 0;
};

} // namespace weir::test::history
