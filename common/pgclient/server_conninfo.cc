#include "common/pgclient/server_conninfo.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/text.h"

namespace weir {
namespace {

std::unexpected<Error> malformed(std::string_view what) {
  return invalid_setting(fmt::format("could not parse primary_conninfo: {}", what));
}

// Removes the value from the start of `text`. As in libpq, a backslash escapes the next character,
// with or without quotes.
std::optional<std::string> take_value(std::string_view& text) {
  const bool quoted = text.starts_with('\'');
  std::string value;
  std::size_t at = quoted ? 1 : 0;
  for (; at < text.size(); ++at) {
    if (quoted ? text[at] == '\'' : is_space(text[at])) break;
    if (text[at] == '\\' && ++at == text.size()) break;
    value += text[at];
  }
  if (quoted && at == text.size()) return std::nullopt;
  text.remove_prefix(quoted ? at + 1 : at);
  return value;
}

Result<ConninfoOptions> keywords(std::string_view text) {
  ConninfoOptions settings;
  for (text = skip_spaces(text); !text.empty(); text = skip_spaces(text)) {
    const std::string_view keyword = text.substr(0, text.find_first_of(" \t\n\r\f\v="));
    text = skip_spaces(text.substr(keyword.size()));
    if (keyword.empty() || !text.starts_with('=')) return malformed("a keyword has no value");
    text = skip_spaces(text.substr(1));
    const std::optional<std::string> value = take_value(text);
    if (!value) return malformed("unterminated quoted string");
    settings.push_back({std::string(keyword), *value});
  }
  return settings;
}

} // namespace

ConninfoOptions take_conninfo(PQconninfoOption* list) {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> owner(list, PQconninfoFree);
  ConninfoOptions options;
  for (; list != nullptr && list->keyword != nullptr; ++list) {
    if (list->val != nullptr) options.push_back({list->keyword, list->val});
  }
  return options;
}

std::string conninfo_option(const ConninfoOptions& options, std::string_view keyword) {
  const auto last =
      std::ranges::find(options.rbegin(), options.rend(), keyword, &ConninfoOption::keyword);
  return last != options.rend() ? last->value : "";
}

Result<ConninfoOptions> parse_server_conninfo(std::string_view text) {
  const bool is_uri = text.starts_with("postgres://") || text.starts_with("postgresql://");
  if (!is_uri) return keywords(text);
  // libpq's message may quote a password.
  PQconninfoOption* const list = PQconninfoParse(std::string(text).c_str(), nullptr);
  if (list == nullptr) return malformed("invalid connection URI");
  return take_conninfo(list);
}

} // namespace weir
