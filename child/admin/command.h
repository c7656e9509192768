// The names of the SHOW commands that pgweir answers itself. What of a text is one of them, and
// what is SHOW ROUTE or a PGPOOL command, the parser says; the words of those are read by
// pgpool_command.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::admin {

enum class ShowCommand : std::uint8_t {
#define COMMAND(enumerator, ...) enumerator,
#include "child/admin/commands.def"
#undef COMMAND
};

// "pool_nodes", in lower case, and so on -> command; nothing for another name, which is the
// server's to answer.
inline std::optional<ShowCommand> show_command(std::string_view name) {
#define COMMAND(enumerator, known, help)                                                           \
  if (name == (known)) return ShowCommand::enumerator;
#include "child/admin/commands.def"
#undef COMMAND
  return std::nullopt;
}

} // namespace weir::admin
