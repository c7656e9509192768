// Splits the text of a pgbouncer.ini into lines. The caller tracks the current section, because
// it continues into and out of an included file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::config {

struct IniLine {
  enum class Kind { Section, Setting, Include, Error };
  Kind kind = Kind::Error;
  int number = 0;
  std::string name;  // of the section or the setting
  std::string value; // of the setting; the file to include; the error message
  bool operator==(const IniLine&) const = default;
};

// Leaves out blank lines and comments. Accepts any bytes.
std::vector<IniLine> lex_ini(std::string_view text);

bool has_pgbouncer_section(std::string_view text);

} // namespace weir::config
