// The PgBouncer dialect as a front end to the parameter table: its names, defaults and way of
// writing values. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "common/config/parameter.h"

namespace weir::config {

// PgBouncer's parameters, in the order of its SHOW CONFIG. find_parameter() knows each.
std::span<const std::string_view> pgbouncer_names();

// Whether SET on the console may change it: PgBouncer's parameters, and those of pgweir's own that
// are not free text. So no command line can be set.
bool is_settable(const Parameter& parameter);

// For messages: PgBouncer's name for the parameter if the file is a pgbouncer.ini, otherwise
// `name`.
std::string_view name_in_file(const Config& config, std::string_view name);

// Every parameter at its default.
Config default_config(Dialect dialect);

struct NativeValue {
  std::string text;     // for set_parameter()
  bool rounded = false; // a fraction of a second is lost
};
// The value of `name = text` in a [pgbouncer] section. pgweir's own parameters may be written as
// in its own file, with quotes and a comment.
NativeValue from_pgbouncer(std::string_view name, std::string_view text);

// As PgBouncer's SHOW CONFIG prints it: Booleans as numbers, times in seconds, no units.
std::string show_as_pgbouncer(const Config& config, std::string_view name);

} // namespace weir::config
