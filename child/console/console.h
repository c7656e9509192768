// SHOW POOL_NODES and its kin: gathers what shared memory tells and answers as a PostgreSQL server
// would.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "child/console/console_services.h"
#include "common/admin/rowset.h"
#include "common/base/bytes.h"
#include "common/base/error.h"
#include "common/base/result.h"
#include "common/base/sqlstate.h"
#include <optional>

namespace weir::child {

// The answer to a statement of pgweir's own: rows, or with a TAG none but that.
struct LocalAnswer {
  admin::Rowset rows;
  std::string tag;
  std::vector<Error> notices;
};

inline Error console_notice(std::string message, std::string detail = {},
                            std::string_view code = sqlstate::kSuccessfulCompletion) {
  return {Severity::Notice, std::string(code), std::move(message), std::move(detail), {}};
}

// A portal of a command that pgweir executes itself, in a session or on the console.
class LocalPortal {
public:
  explicit LocalPortal(std::vector<std::int16_t> formats = {}) : formats_(std::move(formats)) {}

  const std::vector<std::int16_t>& formats() const { return formats_; }
  bool executed() const { return answer_.has_value(); }
  // Stores the result. Appends its notices and, for the simple protocol, its RowDescription.
  void set_result(std::string& out, LocalAnswer answer, bool simple);
  // Appends at most `limit` rows (0: all) and returns their number.
  std::size_t fetch(std::string& out, std::size_t limit);
  bool has_rows() const { return !answer_->rows.rows.empty(); }
  // Empty if the command returns rows.
  const std::string& tag() const { return answer_->tag; }
  // An estimate, in bytes.
  std::size_t memory() const { return sizeof(*this) + 2 * formats_.size() + row_memory_; }

private:
  std::vector<std::int16_t> formats_;
  std::optional<LocalAnswer> answer_;
  std::size_t next_row_ = 0;
  std::size_t row_memory_ = 0;
};

// The reply to Describe: of the portal, or of a statement if `portal` is null.
void encode_description(std::string& out, const std::vector<admin::Column>& columns,
                        const LocalPortal* portal);

// The answer to SHOW NAME for a session in DATABASE whose reads go to LOAD_BALANCE_NODE (-1: none
// drawn yet). Only an ADMINISTRATOR sees the values of sensitive parameters.
Result<admin::Rowset> run_show(const ConsoleServices& services, std::string_view database,
                               std::string_view name, int load_balance_node, bool administrator);
// Its columns, for Describe.
Result<std::vector<admin::Column>> describe_show(const config::Config& config,
                                                 std::string_view database, std::string_view name);

// The result format codes at the end of the body of a Bind that was checked already.
std::vector<std::int16_t> result_formats(Bytes body);

} // namespace weir::child
