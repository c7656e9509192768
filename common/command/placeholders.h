// %-placeholders in commands that the configuration names. Pure.
//
// Values are put in so that the shell takes each as it is, as one word or a part of one, whatever
// quotes stand around its place in the command. A value that needs no quotes gets none.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace weir::command {

struct Placeholder {
  char letter;
  std::string value;
};

// COMMAND with %LETTER replaced. %% is a percent sign; a letter that VALUES does not have vanishes,
// as in Pgpool-II. An empty value is an empty word. Fails where a value needs quotes and its place
// has none that can be told: behind a backquote, $(, ${, $' or <<.
Result<std::string> expand(std::string_view command, const std::vector<Placeholder>& values);

// The same as PostgreSQL does it: values get no quotes, and an unknown %LETTER stays.
std::string expand_unquoted(std::string_view command, const std::vector<Placeholder>& values);

// TEXT as one word of the shell.
std::string quoted(std::string_view text);

// LINE, with programs looked for in FOLDER first, which is where Pgpool-II has them, and then where
// systems differ.
std::string with_path(std::string_view folder, std::string_view line);

} // namespace weir::command
