// Formats a result as psql does. Text is UTF-8; the width of a character follows LC_CTYPE.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::console_client {

enum class Format : std::uint8_t { Automatic, Table, Expanded, Csv };

struct Table {
  struct Column {
    std::string name;
    bool is_number = false; // aligned to the right
  };
  std::vector<Column> columns;
  std::vector<std::vector<std::string>> rows; // NULL is an empty string
};

// Replaces control characters with escapes such as \x1B, and invalid bytes with U+FFFD. The
// characters in `allowed` stay.
std::string printable(std::string_view text, std::string_view allowed = {});

// `terminal_width` is empty if the output is not a terminal. Values are made printable, except in
// CSV that does not go to a terminal.
std::string format_table(Table table, Format format, std::optional<std::size_t> terminal_width);

} // namespace weir::console_client
