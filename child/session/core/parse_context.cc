#include "child/session/core/parse_context.h"

#include "child/protocol/batch.h"
#include "child/state/search_path.h"
#include "common/base/ascii.h"

namespace weir::child {

FactsPtr ParseContext::parse(std::string_view text) const {
  Resolver& resolver = client_.services.resolver;
  if (!unsafe_encoding_ && (!nonstandard_strings_ || text.find('\\') == std::string_view::npos))
    return resolver.facts(text);
  const FactsPtr own = Resolver::own_command(text);
  return own != nullptr ? own : Resolver::guessed_facts(text);
}

// The session's value, otherwise the login's. Empty if the session's is unknown.
std::optional<std::string_view> ParseContext::setting(std::string_view name) const {
  if (const auto own = state_.literal(name); own || state_.has_set(name)) return own.value_or("");
  for (const auto& [reported, value] : client_.login->parameters) {
    if (reported == name) return value;
  }
  return std::nullopt;
}

std::optional<std::vector<std::string>> ParseContext::search_path() const {
  // Another role has another "$user" and may lack access to some schemas.
  const auto changed = [this](std::string_view name) {
    const SessionState::Current now = state_.current(name);
    return state_.has_set(name) || (state_.has_local_path() && (!now.known || now.value));
  };
  if (changed("role") || changed("session_authorization") ||
      std::ranges::any_of(client_.identity.key.fixed,
                          [](auto& one) { return is_identity(one.first); }))
    return std::nullopt;
  if (const auto literal = state_.current("search_path").value) {
    // The resolver keeps every path, so a huge one counts as unknown.
    if (literal->size() > 1024 || std::ranges::count(*literal, ',') >= 32) return std::nullopt;
    return path_of_literal(*literal, client_.identity.key.user);
  }
  if (state_.has_local_path() || state_.has_set("search_path") || !client_.login->defaults_known)
    return std::nullopt;
  return client_.login->search_path;
}

void ParseContext::refresh() {
  static constexpr std::string_view kSafeEncodings[] = {
      "utf8",        "unicode",   "sqlascii", "latin1",  "iso88591", "latin2",      "iso88592",
      "latin9",      "iso885915", "win1250",  "win1251", "win1252",  "windows1250", "windows1251",
      "windows1252", "koi8",      "koi8r",    "eucjp",   "euckr",    "euccn",       "euctw"};
  ++version_;
  const Inputs inputs{state_.version(), client_.login->checked_change,
                      client_.login->defaults_known, state_.has_local_path(), &client_.catalog()};
  // SET LOCAL does not change the version.
  if (std::exchange(inputs_, inputs) == inputs && !state_.has_local_path()) return;
  // The server ignores case and punctuation in the name of an encoding.
  std::string encoding = lower(setting("client_encoding").value_or("utf8"));
  std::erase_if(encoding, [](unsigned char c) { return std::isalnum(c) == 0; });
  unsafe_encoding_ = std::ranges::find(kSafeEncodings, encoding) == std::end(kSafeEncodings);
  const std::string strings = lower(setting("standard_conforming_strings").value_or("on"));
  nonstandard_strings_ = !is_one_of(std::string_view(strings), "on", "true", "1");

  NameContext context;
  context.database = client_.catalog();
  context.foreign_encoding = encoding != "utf8" && encoding != "unicode";
  if (auto path = search_path()) {
    context.search_path = std::move(*path);
    context.search_path_known = true;
  }
  id_ = client_.services.resolver.context(std::move(context));
  own_settings_ = state_.known_parameters();
}

} // namespace weir::child
