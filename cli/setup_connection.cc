#include "cli/setup_connection.h"

#include <algorithm>

#include "common/base/sqlstate.h"

namespace weir::cli {
namespace {

bool succeeded(const PGresult* result) {
  return PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK;
}

Error error_of(const PGresult* result, const SetupConnection& server) {
  const char* code = PQresultErrorField(result, PG_DIAG_SQLSTATE);
  const char* message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
  return make_error(code != nullptr ? code : sqlstate::kConnectionFailure,
                    message != nullptr ? message : server.error());
}

} // namespace

std::string double_quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) out.append(c == '"' ? 2 : 1, c);
  return out + '"';
}

SetupConnection::SetupConnection(const std::string& conninfo,
                                 const std::map<std::string, std::string>& overrides,
                                 ServiceSearchPath search_path) {
  std::vector<const char*> keywords{"connect_timeout", "dbname"};
  std::vector<const char*> values{"5", conninfo.c_str()};
  for (const auto& [keyword, value] : overrides) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  connection_.reset(PQconnectdbParams(keywords.data(), values.data(), 1));
  if (PQstatus(get()) != CONNECTION_OK) return;
  const std::string settings = service_settings_sql({.server_version = PQserverVersion(get()),
                                                     .statement_timeout = std::chrono::seconds(10),
                                                     .search_path = search_path});
  set_up_ = run(settings).has_value();
}

std::string SetupConnection::error() const {
  std::string text = PQerrorMessage(get());
  std::erase(text, '\t');
  std::ranges::replace(text, '\n', ' ');
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

Status SetupConnection::run(const std::string& sql) const {
  const std::unique_ptr<PGresult, void (*)(PGresult*)> result(PQexec(get(), sql.c_str()), PQclear);
  if (!succeeded(result.get())) return fail(error_of(result.get(), *this));
  return {};
}

Result<SqlRows> SetupConnection::rows(const std::string& sql, const char* parameter) const {
  const std::unique_ptr<PGresult, void (*)(PGresult*)> result(
      PQexecParams(get(), sql.c_str(), parameter != nullptr ? 1 : 0, nullptr, &parameter, nullptr,
                   nullptr, 0),
      PQclear);
  if (!succeeded(result.get())) return fail(error_of(result.get(), *this));
  SqlRows rows;
  for (int row = 0; row < PQntuples(result.get()); ++row) {
    SqlRow& cells = rows.emplace_back();
    for (int column = 0; column < PQnfields(result.get()); ++column) {
      cells.emplace_back();
      if (PQgetisnull(result.get(), row, column) == 0)
        cells.back() = PQgetvalue(result.get(), row, column);
    }
  }
  return rows;
}

Result<std::string> SetupConnection::value(const std::string& sql) const {
  const auto found = rows(sql);
  if (!found) return fail(found.error());
  return found->empty() || found->front().empty() ? "" : found->front()[0].value_or("");
}

Status SetupConnection::test_wal_position(bool standby) const {
  return run(standby ? "SELECT pg_catalog.pg_last_wal_replay_lsn()"
                     : "SELECT pg_catalog.pg_current_wal_insert_lsn(), "
                       "pg_catalog.pg_current_wal_flush_lsn()");
}

Result<std::string> SetupConnection::cluster() const {
  return value("SELECT system_identifier FROM pg_catalog.pg_control_system()");
}

Result<bool> SetupConnection::is_standby() const {
  const auto answer = value("SELECT pg_catalog.pg_is_in_recovery()");
  if (!answer) return fail(answer.error());
  return *answer == "t";
}

} // namespace weir::cli
