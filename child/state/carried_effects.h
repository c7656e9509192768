// What an upgrade takes along of a session's SideEffectTracker, beyond its SessionSnapshot.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "analysis/resolve.h"
#include "child/state/pin_set.h"
#include "common/base/clock.h"
#include "common/base/record.h"

namespace weir::parser {
BOOST_DESCRIBE_STRUCT(Name, (), (schema, name))
} // namespace weir::parser

namespace weir::lb {
BOOST_DESCRIBE_STRUCT(Unverified, (), (use, name, guessed))
} // namespace weir::lb

namespace weir::child {

struct CarriedEffects {
  // Of MentionedSettings.
  struct Mentioned {
    std::vector<parser::Name> computed_calls;
    std::vector<std::string> in_sql;
    std::vector<std::string> values;
    bool has_all_in_sql = true;
    bool has_all_values = true;
  };

  PinSet pins;
  std::optional<Monotonic> locked_since;
  parser::CodeEffects::Bits code = 0;
  std::vector<std::string> code_parameters;
  std::vector<lb::Unverified> unverified;
  bool has_unusual_isolation = false;
  bool is_serializable = false;
  bool used_sql_prepare = false;
  // ProbeScheduler and CodeHold.
  bool needs_probe = false;
  std::vector<std::string> temp_parameters;
  std::uint8_t hold = 0;
  std::string hold_cause;
  bool migrates = false;
  std::optional<Mentioned> mentioned;
  // SequenceTracker.
  std::uint64_t nextval_table = 0;
  Milliseconds nextval_hold{0};
  bool nextval_gave_way = false;
};
BOOST_DESCRIBE_STRUCT(CarriedEffects::Mentioned, (),
                      (computed_calls, in_sql, values, has_all_in_sql, has_all_values))
BOOST_DESCRIBE_STRUCT(CarriedEffects, (),
                      (pins, locked_since, code, code_parameters, unverified, has_unusual_isolation,
                       is_serializable, used_sql_prepare, needs_probe, temp_parameters, hold,
                       hold_cause, migrates, mentioned, nextval_table, nextval_hold,
                       nextval_gave_way))

} // namespace weir::child
