#include "test/history/session.h"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <memory>
#include <sstream>

namespace weir::test::history {

Answer Session::named(const std::string& sql, const Row& parameters) {
  std::string& name = names_["Parse " + sql];
  if (name.empty()) {
    const std::string fresh = "s" + std::to_string(++prepared_);
    if (Answer answer = connection_.prepare(fresh, sql); !answer.ok()) return answer;
    name = fresh;
  }
  return connection_.exec_prepared(name, parameters);
}

Answer Session::sql_execute(const std::string& sql, const Row& parameters) {
  std::string& name = names_["PREPARE " + sql];
  if (name.empty()) {
    const std::string fresh = "s" + std::to_string(++prepared_);
    if (Answer answer = simple("PREPARE " + fresh + " AS " + sql); !answer.ok()) return answer;
    name = fresh;
  }
  const std::string arguments = parameters.empty() ? "" : "(" + parameters[0].value_or("") + ")";
  Answer answer = simple("EXECUTE " + name + arguments);
  if (answer.sqlstate == "26000") name.clear();
  return answer;
}

void Session::send(const std::string& sql, const std::vector<std::string>& parameters) {
  if (parameters.empty()) {
    PQsendQuery(connection_.raw(), sql.c_str());
    return;
  }
  std::vector<const char*> values;
  values.reserve(parameters.size());
  for (const std::string& value : parameters) values.push_back(value.c_str());
  PQsendQueryParams(connection_.raw(), sql.c_str(), static_cast<int>(values.size()), nullptr,
                    values.data(), nullptr, nullptr, 0);
}

void Session::cancel() {
  const std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> request(PQgetCancel(connection_.raw()),
                                                                   PQfreeCancel);
  std::array<char, 256> error{};
  if (request != nullptr) PQcancel(request.get(), error.data(), error.size());
}

Answer Session::last_result() {
  Answer answer;
  while (const ResultPtr result{PQgetResult(connection_.raw())}) {
    answer = to_answer(result.get());
    if (!ok()) break;
  }
  return answer;
}

std::vector<Answer> Session::pipeline(const std::vector<std::string>& statements) {
  PGconn* raw = connection_.raw();
  PQenterPipelineMode(raw);
  for (const std::string& sql : statements) {
    PQsendQueryParams(raw, sql.c_str(), 0, nullptr, nullptr, nullptr, nullptr, 0);
    PQpipelineSync(raw);
  }
  std::vector<Answer> answers(statements.size());
  for (Answer& answer : answers) {
    if (!ok()) break;
    Answer result = last_result();
    // The implicit transaction commits at the Sync, so only its reply acknowledges a write.
    const Answer sync = to_answer(ResultPtr(PQgetResult(raw)).get());
    if (sync.status == PGRES_PIPELINE_SYNC) {
      answer = std::move(result);
      continue;
    }
    answer = result.ok() ? sync : result;
    // The position in the pipeline is lost. Close the socket, so that the client reconnects.
    ::shutdown(connection_.socket(), SHUT_RDWR);
    while (ok() && PQconsumeInput(raw) == 1) {
    }
    break;
  }
  PQexitPipelineMode(raw);
  return answers;
}

Answer Session::copy_in(const std::string& table, const std::string& line) {
  Answer begun = simple("COPY " + table + " FROM STDIN");
  if (begun.status != PGRES_COPY_IN) return begun;
  PQputCopyData(connection_.raw(), line.data(), static_cast<int>(line.size()));
  PQputCopyEnd(connection_.raw(), nullptr);
  return last_result();
}

Answer Session::copy_out(const std::string& query) {
  Answer begun = simple("COPY (" + query + ") TO STDOUT");
  if (begun.status != PGRES_COPY_OUT) return begun;
  Row row;
  for (char* line = nullptr; PQgetCopyData(connection_.raw(), &line, 0) > 0; PQfreemem(line)) {
    std::istringstream fields(line);
    for (std::string field; fields >> field;) row.emplace_back(field == "\\N" ? "0" : field);
  }
  Answer answer = last_result();
  answer.rows = {row};
  // After a lost connection, libpq still reports the COPY as in progress.
  if (answer.status == PGRES_COPY_OUT) answer.status = PGRES_FATAL_ERROR;
  return answer;
}

std::string Session::notification() {
  pollfd readable{connection_.socket(), POLLIN, 0};
  ::poll(&readable, 1, 50);
  PQconsumeInput(connection_.raw());
  std::string payload;
  while (PGnotify* notify = PQnotifies(connection_.raw())) {
    payload = notify->extra;
    PQfreemem(notify);
  }
  return payload;
}

void Session::roll_back() {
  if (ok() && connection_.transaction() != 'I') simple("ROLLBACK");
}

} // namespace weir::test::history
