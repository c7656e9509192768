#include "common/pgclient/server_conninfo.h"

#include <fmt/format.h>
#include <libpq-fe.h>

#include <algorithm>
#include <memory>

#include "common/base/sqlstate.h"

namespace weir {
namespace {

constexpr std::string_view kSpace = " \t\n\r\f\v";

bool is_space(char c) {
  return kSpace.find(c) != std::string_view::npos;
}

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

Result<ConninfoOptions> uri(const std::string& text) {
  char* raw_problem = nullptr;
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> options(
      PQconninfoParse(text.c_str(), &raw_problem), PQconninfoFree);
  const std::unique_ptr<char, void (*)(void*)> problem(raw_problem, PQfreemem);
  // libpq's message may quote a password.
  if (options == nullptr) return malformed("invalid connection URI");
  ConninfoOptions settings;
  for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
    if (option->val != nullptr) settings.push_back({option->keyword, option->val});
  }
  return settings;
}

} // namespace

Result<ConninfoOptions> parse_server_conninfo(std::string_view text) {
  const bool is_uri = text.starts_with("postgres://") || text.starts_with("postgresql://");
  return is_uri ? uri(std::string(text)) : keywords(text);
}

} // namespace weir
