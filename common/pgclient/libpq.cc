#include "common/pgclient/libpq.h"

#include <algorithm>

#include "common/base/sqlstate.h"

namespace weir {

std::string on_single_line(const char* message) {
  std::string text = message != nullptr ? message : "";
  std::ranges::replace(text, '\n', ' ');
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

Result<SqlRows> result_rows(const PGresult* result) {
  if (PQresultStatus(result) == PGRES_FATAL_ERROR) {
    const char* state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char* message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    return fail(
        make_error(state != nullptr ? state : sqlstate::kConnectionFailure,
                   message != nullptr ? message : on_single_line(PQresultErrorMessage(result))));
  }
  SqlRows rows;
  for (int row = 0; row < PQntuples(result); ++row) {
    SqlRow& cells = rows.emplace_back();
    for (int column = 0; column < PQnfields(result); ++column) {
      cells.emplace_back();
      if (PQgetisnull(result, row, column) == 0) cells.back() = PQgetvalue(result, row, column);
    }
  }
  return rows;
}

const std::string& cell_text(const SqlRow& row, std::size_t column) {
  static const std::string null;
  return column < row.size() && row[column] ? *row[column] : null;
}

std::string first_row_text(const Result<SqlRows>& rows, std::size_t column) {
  return rows && !rows->empty() ? cell_text(rows->front(), column) : "";
}

BlockingConnection::BlockingConnection(const std::string& conninfo,
                                       const std::map<std::string, std::string>& overrides) {
  std::vector<const char*> keywords{"connect_timeout", "dbname"};
  std::vector<const char*> values{"5", conninfo.c_str()};
  for (const auto& [keyword, value] : overrides) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  connection_.reset(PQconnectdbParams(keywords.data(), values.data(), 1));
}

std::string BlockingConnection::error() const {
  std::string text = on_single_line(PQerrorMessage(get()));
  std::erase(text, '\t');
  return text;
}

std::string BlockingConnection::brief_error() const {
  const std::string text = PQerrorMessage(get());
  return text.substr(0, text.find('\n'));
}

} // namespace weir
