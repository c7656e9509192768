// Owners of libpq's objects, its results as values, and the connection for commands that may block.
#pragma once

#include <libpq-fe.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/number.h"
#include "common/base/result.h"
#include "common/base/service_settings.h"
#include "common/base/sql_literal.h"

namespace weir {
namespace security {
struct ServiceLogin;
}

struct LibpqDeleter {
  void operator()(PGconn* connection) const { PQfinish(connection); }
  void operator()(PGresult* result) const { PQclear(result); }
};
using LibpqResult = std::unique_ptr<PGresult, LibpqDeleter>;

using SqlRow = std::vector<std::optional<std::string>>; // nothing: NULL
using SqlRows = std::vector<SqlRow>;

// Accepts null.
std::string on_single_line(const char* message);
// The rows, or the server's error. An error of libpq itself has SQLSTATE 08006.
Result<SqlRows> result_rows(const PGresult* result);
// Empty for NULL or a missing cell.
const std::string& cell_text(const SqlRow& row, std::size_t column = 0);
// The same, and empty for an error.
std::string first_row_text(const Result<SqlRows>& rows, std::size_t column = 0);
// 0 unless the cell is a number.
template <typename Number = std::uint64_t>
Number cell_number(const SqlRow& row, std::size_t column = 0) {
  return parse_number<Number>(cell_text(row, column)).value_or(0);
}

// ServiceSession::open() with the result of its opening query, and the connection's server version.
Result<std::string> open_session(ServiceSession& session, ServiceSettings settings,
                                 const PGconn* connection, const PGresult* result);

class BlockingConnection {
public:
  // `overrides` are libpq keywords that take precedence over `conninfo`. The default of
  // connect_timeout is 5 s.
  explicit BlockingConnection(const std::string& conninfo,
                              const std::map<std::string, std::string>& overrides = {});
  // The same, and it can use the md5 hash of `login`. All of its addresses then share the 5 s.
  BlockingConnection(const security::ServiceLogin& login, const std::string& conninfo);

  bool is_connected() const { return PQstatus(get()) == CONNECTION_OK; }
  // libpq's last message, on one line.
  std::string error() const;
  // Only its first line.
  std::string brief_error() const;
  // Runs any number of statements. The result is that of the last one, and may be null.
  LibpqResult execute(const std::string& sql) const {
    return LibpqResult(PQexec(get(), sql.c_str()));
  }
  PGconn* get() const { return connection_.get(); }

private:
  std::unique_ptr<PGconn, LibpqDeleter> connection_;
};

} // namespace weir
