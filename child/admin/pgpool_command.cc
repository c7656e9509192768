#include "child/admin/pgpool_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <optional>
#include <utility>
#include <vector>

#include "child/admin/console_words.h"
#include "common/base/ascii.h"
#include "common/base/sqlstate.h"

namespace weir::admin {
namespace {

constexpr std::size_t kLongestQuoted = 64; // of a client's text in an error of ours

std::unexpected<Error> syntax_error(std::string_view verb, std::string_view at, const char* form) {
  std::string message = fmt::format("syntax error in PGPOOL {}", verb);
  if (!at.empty()) message += fmt::format(" at or near \"{}\"", at.substr(0, kLongestQuoted));
  return fail(make_error(sqlstate::kSyntaxError, std::move(message), {}, form));
}

std::optional<std::string> take_name(Words& words) {
  if (auto name = words.quoted('"')) return name->empty() ? std::nullopt : std::move(name);
  std::string name = lower(words.bare());
  return name.empty() ? std::nullopt : std::optional(std::move(name));
}

Result<PgpoolCommand> parse_one_name(Words& words, PgpoolCommand::Kind kind, std::string_view verb,
                                     const char* form) {
  const std::string_view at = words.rest();
  auto name = take_name(words);
  if (!name) return syntax_error(verb, at, form);
  if (!words.at_end()) return syntax_error(verb, words.rest(), form);
  const bool quoted = at.front() == '"';
  if (kind == PgpoolCommand::Kind::Reset && *name == "all" && !quoted)
    kind = PgpoolCommand::Kind::ResetAll;
  return PgpoolCommand{kind, std::move(*name), {}};
}

Result<PgpoolCommand> parse_cache_delete(Words& words) {
  const std::string_view at = words.rest();
  const bool has_verb = lower(words.bare()) == "delete";
  std::optional<std::string> query = words.quoted('\'');
  if (!has_verb || !query || !words.at_end())
    return syntax_error("SET", at, "PGPOOL SET CACHE DELETE 'query'");
  return PgpoolCommand{PgpoolCommand::Kind::DeleteCached, {}, std::move(*query)};
}

Result<PgpoolCommand> parse_pgpool_set(Words& words) {
  constexpr const char* kForm = "PGPOOL SET name TO value";
  const std::string_view at = words.rest();
  auto name = take_name(words);
  if (!name) return syntax_error("SET", at, kForm);
  if (*name == "cache" && lower(words.rest()).starts_with("delete"))
    return parse_cache_delete(words);
  const std::string_view sign = words.rest();
  if (!words.take('=') && lower(words.bare()) != "to") return syntax_error("SET", sign, kForm);
  std::vector<std::string> values;
  do {
    const std::string_view value_at = words.rest();
    auto value = words.quoted('\'');
    if (!value) {
      const std::string_view word = words.bare();
      if (word.empty()) return syntax_error("SET", value_at, kForm);
      if (values.empty() && words.at_end() && lower(word) == "default")
        return PgpoolCommand{PgpoolCommand::Kind::SetDefault, std::move(*name), {}};
      value = std::string(word);
    }
    values.push_back(std::move(*value));
  } while (words.take(','));
  if (!words.at_end()) return syntax_error("SET", words.rest(), kForm);
  return PgpoolCommand{PgpoolCommand::Kind::Set, std::move(*name),
                       fmt::format("{}", fmt::join(values, ","))};
}

} // namespace

Result<PgpoolCommand> parse_pgpool(std::string_view text) {
  Words words(text);
  const std::string verb = lower(words.bare().substr(0, kLongestQuoted));
  using Kind = PgpoolCommand::Kind;
  if (verb == "show") return parse_one_name(words, Kind::Show, "SHOW", "PGPOOL SHOW name, or ALL");
  if (verb == "reset")
    return parse_one_name(words, Kind::Reset, "RESET", "PGPOOL RESET name, or ALL");
  if (verb == "set") return parse_pgpool_set(words);
  return syntax_error("command", verb, "PGPOOL SHOW, PGPOOL SET or PGPOOL RESET");
}

} // namespace weir::admin
