#include "tools/setup_connection.h"

namespace weir::tools {

SetupConnection::SetupConnection(const std::string& conninfo,
                                 const std::map<std::string, std::string>& overrides,
                                 ServiceSearchPath search_path)
    : SetupConnection(BlockingConnection(conninfo, overrides), search_path) {}

SetupConnection::SetupConnection(BlockingConnection connection, ServiceSearchPath search_path)
    : BlockingConnection(std::move(connection)), session_(search_path) {
  if (!is_connected()) return;
  const Result<std::string> settings = open_session(
      session_, {.statement_timeout = std::chrono::seconds(10), .search_path = search_path}, get(),
      execute(std::string(ServiceSession::kOpeningQuery)).get());
  set_up_ = settings && (settings->empty() || rows_in(execute(*settings)));
}

Result<SqlRows> SetupConnection::rows_in(const LibpqResult& result) const {
  Result<SqlRows> found = result_rows(result.get());
  // A lost connection may have no result.
  if (!found && PQresultErrorField(result.get(), PG_DIAG_MESSAGE_PRIMARY) == nullptr)
    found.error().message = error();
  return found;
}

Status SetupConnection::run(const std::string& sql) const {
  WEIR_TRY(rows(sql));
  return {};
}

Result<SqlRows> SetupConnection::rows(const std::string& sql, const char* parameter) const {
  // An open transaction has the settings already.
  const bool is_idle = PQtransactionStatus(get()) == PQTRANS_IDLE;
  if (parameter == nullptr) return rows_in(execute(is_idle ? session_.query(sql) : sql));
  if (is_idle) WEIR_TRY(run("BEGIN"));
  Result<SqlRows> found = rows_in(
      LibpqResult(PQexecParams(get(), sql.c_str(), 1, nullptr, &parameter, nullptr, nullptr, 0)));
  if (is_idle) execute("COMMIT");
  return found;
}

Result<std::string> SetupConnection::value(const std::string& sql) const {
  const auto found = rows(sql);
  if (!found) return fail(found.error());
  return first_row_text(found);
}

Status SetupConnection::test_wal_position(bool standby) const {
  return run(standby ? "SELECT pg_catalog.pg_last_wal_replay_lsn()"
                     : "SELECT pg_catalog.pg_current_wal_insert_lsn(), "
                       "pg_catalog.pg_current_wal_flush_lsn()");
}

health::ProbeAnswer SetupConnection::health_check(bool standby) const {
  return health::run_check_queries(
      standby, [this](const std::string& sql) { return execute(session_.query(sql)); });
}

Result<std::string> SetupConnection::cluster() const {
  return value("SELECT system_identifier FROM pg_catalog.pg_control_system()");
}

Result<bool> SetupConnection::is_standby() const {
  const auto answer = value("SELECT pg_catalog.pg_is_in_recovery()");
  if (!answer) return fail(answer.error());
  return *answer == "t";
}

} // namespace weir::tools
