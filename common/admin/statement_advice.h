// SHOW ADVICE: why the most expensive statements run on the primary or pin, and what to change.
// Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/admin/rowset.h"
#include "common/admin/statement_report.h"

namespace weir::admin {

struct Advice {
  enum class Topic : std::uint8_t {
    Movable,   // a change may move the statement to a standby
    Unmovable, // it needs the primary, as a write does
    Pin,
  };
  const StatementSummary* statement = nullptr; // in the report
  Topic topic = Topic::Movable;
  bool is_tunable = false;    // a parameter of pgweir may be the whole fix
  double primary_percent = 0; // its share of all statements' time on the primary
  std::string_view reason;    // a routing reason, or a reason of SHOW PINS
  std::string cause{};        // both are sentences
  std::string fix{};
};

// What it takes to move a statement that runs on the primary for that reason.
enum class Remedy : std::uint8_t { None, Application, Parameter };
Remedy remedy_of(std::string_view reason);

// Whether `cause` and `fix` may name the tables and functions that a statement uses.
enum class ObjectNames : std::uint8_t { Hidden, Shown };

// First the statements with the most time on the primary, highest first: up to ten that may be
// moved, beginning with those that a parameter may move, and three that may not. Then the five that
// pin most often.
std::vector<Advice> advise(const StatementReport& report, ObjectNames names);

Rowset show_advice(const StatementReport& report);

} // namespace weir::admin
