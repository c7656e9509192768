// A command and, behind a line break, a value for %v -> a command that holds it, or an error that
// can be shown.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "common/command/placeholders.h"

namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using weir::command::expand;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::size_t end = text.find('\n');
  const std::string_view command = text.substr(0, end);
  const std::string value(end == std::string_view::npos ? std::string_view()
                                                        : text.substr(end + 1));
  const auto plain = expand(command, {{'v', "value"}});
  require(plain.has_value());
  const auto expanded = expand(command, {{'v', value}});
  if (!expanded) {
    require(!expanded.error().message.empty() && expanded.error().sqlstate.size() == 5);
    return 0;
  }
  if (command.find('%') == std::string_view::npos) require(*expanded == command);
  require(expanded->size() <= command.size() * (4 * value.size() + 2) + 1);
  if (command.find("%w") != std::string_view::npos) return 0; // it would be expanded only below
  // A value in quotes is one word: what stands behind it means the same as behind a plain one.
  const auto behind = expand(std::string(command) + "%w", {{'v', value}, {'w', "a b"}});
  const auto behind_plain = expand(std::string(command) + "%w", {{'v', "value"}, {'w', "a b"}});
  require(behind.has_value() == behind_plain.has_value());
  return 0;
}
