#include "common/pgclient/server_conninfo.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "common/base/ascii.h"
#include "common/base/sqlstate.h"

namespace weir {
namespace {

constexpr std::string_view kSpace = " \t\n\r\f\v";

tl::unexpected<Error> malformed(std::string_view what) {
  return fail(make_error(sqlstate::kInvalidParameterValue,
                         fmt::format("could not parse primary_conninfo: {}", what)));
}

// Advances `at` past the value. As in libpq, a backslash escapes the next character, with or
// without quotes.
bool take_value(std::string_view text, std::size_t& at, std::string& value) {
  const bool quoted = at < text.size() && text[at] == '\'';
  if (quoted) ++at;
  for (; at < text.size(); ++at) {
    if (quoted ? text[at] == '\'' : is_space(text[at])) break;
    if (text[at] == '\\' && ++at == text.size()) break;
    value += text[at];
  }
  if (!quoted) return true;
  return at < text.size() && text[at++] == '\'';
}

Result<ConninfoOptions> keywords(std::string_view text) {
  const auto skip = [&text](std::size_t at) {
    return std::min(text.find_first_not_of(kSpace, at), text.size());
  };
  ConninfoOptions settings;
  for (std::size_t at = skip(0); at < text.size(); at = skip(at)) {
    const std::size_t end = std::min(text.find_first_of(" \t\n\r\f\v=", at), text.size());
    ConninfoOption setting{std::string(text.substr(at, end - at)), {}};
    at = skip(end);
    if (setting.keyword.empty() || at == text.size() || text[at] != '=')
      return malformed("a keyword has no value");
    at = skip(at + 1);
    if (!take_value(text, at, setting.value)) return malformed("unterminated quoted string");
    settings.push_back(std::move(setting));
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
