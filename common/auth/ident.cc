#include "common/auth/ident.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "common/auth/auth_lexer.h"
#include "common/base/sqlstate.h"

namespace weir::auth {
namespace {

constexpr std::string_view kFirstGroup = "\\1";

Status compile_if_pattern(const AuthToken& token, std::shared_ptr<const RE2>& out) {
  if (!token.is_pattern()) return {};
  auto pattern = compile_name_pattern(token);
  if (!pattern) return fail(pattern.error());
  out = std::move(*pattern);
  return {};
}

bool substitutes_group(const IdentEntry& entry) {
  return entry.system_pattern && !entry.pg_pattern &&
         entry.pg_user.find(kFirstGroup) != std::string::npos;
}

Result<IdentEntry> parse_ident_entry(const std::vector<AuthField>& fields) {
  if (fields.size() != 3)
    return invalid_setting("expected three fields: map name, system user and database user");
  if (std::any_of(fields.begin(), fields.end(),
                  [](const auto& field) { return field.size() != 1; }))
    return invalid_setting("each field takes one value; quote names that contain commas");
  const AuthToken& system_user = fields[1][0];
  const AuthToken& pg_user = fields[2][0];
  if (!system_user.unreadable.empty()) return invalid_setting(system_user.unreadable);
  if (!pg_user.unreadable.empty()) return invalid_setting(pg_user.unreadable);
  if (pg_user.has_marker('+'))
    return fail(
        make_error(sqlstate::kFeatureNotSupported,
                   "role membership (" + quote_redacted(pg_user.text) + ") is not supported"));
  IdentEntry entry{fields[0][0].text, system_user.text, {}, pg_user.is("all"), pg_user.text, {}};
  WEIR_TRY(compile_if_pattern(system_user, entry.system_pattern));
  WEIR_TRY(compile_if_pattern(pg_user, entry.pg_pattern));
  if (substitutes_group(entry) && entry.system_pattern->NumberOfCapturingGroups() == 0)
    return invalid_setting("\\1 is used, but the regular expression has no group");
  return entry;
}

bool entry_allows(const IdentEntry& entry, std::string_view system_user, std::string_view pg_user) {
  std::array<re2::StringPiece, 2> groups;
  const bool matches =
      entry.system_pattern
          ? entry.system_pattern->Match({system_user.data(), system_user.size()}, 0,
                                        system_user.size(), RE2::UNANCHORED, groups.data(), 2)
          : entry.system_user == system_user;
  if (!matches) return false;
  if (entry.pg_pattern)
    return RE2::PartialMatch({pg_user.data(), pg_user.size()}, *entry.pg_pattern);
  if (!substitutes_group(entry)) return entry.any_pg_user || entry.pg_user == pg_user;
  if (groups[1].data() == nullptr) return false; // an optional group that did not match
  std::string name = entry.pg_user;
  name.replace(name.find(kFirstGroup), kFirstGroup.size(), groups[1].data(), groups[1].size());
  return name == pg_user;
}

} // namespace

bool IdentMaps::has_map(std::string_view map) const {
  return std::any_of(entries.begin(), entries.end(),
                     [&](const IdentEntry& entry) { return entry.map == map; });
}

bool IdentMaps::allows(std::string_view map, std::string_view system_user,
                       std::string_view pg_user) const {
  if (system_user.empty()) return false;
  if (map.empty()) return system_user == pg_user;
  return std::any_of(entries.begin(), entries.end(), [&](const IdentEntry& entry) {
    return entry.map == map && entry_allows(entry, system_user, pg_user);
  });
}

Result<IdentMaps> parse_ident(const std::string& path, const config::ReadFile& read,
                              const RuleFileOptions& options) {
  const auto lines = read_auth_lines(path, read, options);
  if (!lines) return fail(lines.error());
  IdentMaps maps;
  for (const AuthLine& line : *lines) {
    auto entry = parse_ident_entry(line.fields);
    if (entry) {
      maps.entries.push_back(std::move(*entry));
    } else if (options.tolerates_malformed ||
               entry.error().sqlstate == sqlstate::kFeatureNotSupported) {
      maps.warnings.push_back(line.message(entry.error().message + "; the line is ignored"));
    } else {
      return line.error(entry.error().message);
    }
  }
  return maps;
}

} // namespace weir::auth
