// Rows of a server into what it tells of a session and of the code behind names; and texts of code.
// Input: fields separated by 0x1F, rows by 0x1E; "\N" is a null.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "child/state/session_findings.h"
#include "common/base/check.h"

namespace {

std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts(1);
  for (const char c : text) {
    if (c == separator) {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir;
  const std::string text(reinterpret_cast<const char*>(data), size);
  std::vector<std::vector<std::optional<std::string>>> rows;
  for (const std::string& line : split(text, '\x1E')) {
    auto& row = rows.emplace_back();
    for (std::string& value : split(line, '\x1F'))
      row.push_back(value == "\\N" ? std::nullopt : std::optional<std::string>(std::move(value)));
  }
  if (const auto found = child::parse_findings(rows)) {
    child::SessionState state;
    const child::StateVersion reached = state.adopt(found->parameters);
    WEIR_CHECK(reached == state.version());
    // The same once more changes nothing.
    state.adopt(found->parameters);
    const std::string question = child::ask_findings(state.known_parameters(), "user");
    WEIR_CHECK(question.find('\0', 5) == question.size() - 1);
  }
  return 0;
}
