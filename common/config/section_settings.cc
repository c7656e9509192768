#include "common/config/section_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/config/parameter.h"
#include "common/config/removed.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr std::size_t kMaxDatabaseName = 63;
constexpr std::size_t kMaxUserName = 127;
constexpr std::size_t kMaxTenantName = 50;
constexpr std::size_t kMaxShown = 40;

constexpr unsigned D = static_cast<unsigned>(Section::Databases);
constexpr unsigned U = static_cast<unsigned>(Section::Users);
constexpr unsigned P = static_cast<unsigned>(Section::Pools);
constexpr unsigned T = static_cast<unsigned>(Section::Tenants);
constexpr unsigned E = static_cast<unsigned>(Section::Peers);

struct KeyRow {
  SectionKey key;
  bool secret;
  double minimum;
  double maximum;
  // Stores the text and returns an empty string, or returns what is wrong with it.
  std::string (*set)(SectionSettings& settings, const KeyRow& row, const std::string& text);
};

std::string shown(std::string_view text) {
  return text.size() <= kMaxShown ? std::string(text)
                                  : fmt::format("{}...", text.substr(0, kMaxShown));
}

std::string set_value(std::optional<std::int64_t>& field, const KeyRow& row,
                      const std::string& text) {
  const auto value = parse_integer(text, row.key.unit);
  if (!value) {
    return fmt::format(
        "{}: \"{}\" is not a valid {}", row.key.name, shown(text),
        row.key.unit.empty() ? "integer" : "time (a number of seconds, or a number with a unit)");
  }
  if (static_cast<double>(*value) < row.minimum || static_cast<double>(*value) > row.maximum) {
    return fmt::format("{}: {} is outside the valid range ({:.0f} .. {:.0f})", row.key.name, *value,
                       row.minimum, row.maximum);
  }
  field = *value == -1 ? std::nullopt : value;
  return {};
}

template <typename Enum>
std::string set_value(std::optional<Enum>& field, const KeyRow& row, const std::string& text) {
  field = parse_enum<Enum>(text);
  if (field) return {};
  return fmt::format("{}: \"{}\" is not one of: {}", row.key.name, shown(text),
                     fmt::join(kEnumWords<Enum>, ", "));
}

std::string set_value(std::optional<bool>& field, const KeyRow& row, const std::string& text) {
  field = parse_bool(text);
  if (field.has_value()) return {};
  return fmt::format("{}: \"{}\" is not one of: on, off", row.key.name, shown(text));
}

std::string set_value(std::optional<std::string>& field, const KeyRow& row,
                      const std::string& text) {
  if (text.find('\0') != std::string::npos)
    return fmt::format("{}: the value contains a NUL byte", row.key.name);
  field = text;
  return {};
}

template <auto kField>
std::string set_key(SectionSettings& settings, const KeyRow& row, const std::string& text) {
  return set_value(settings.*kField, row, text);
}

constexpr KeyRow kKeys[] = {
#define KEY(kind, name, sections, low, high, unit, aliases, doc)                                   \
  {{#name, sections, unit, aliases, doc},                                                          \
   std::string_view(#kind) == "SECRET",                                                            \
   low,                                                                                            \
   high,                                                                                           \
   set_key<&SectionSettings::name>},
#include "common/config/section_keys.def"
#undef KEY
};

struct SectionName {
  std::string_view name;
  unsigned bit;
};
constexpr SectionName kNames[] = {
    {"databases", D}, {"users", U}, {"pools", P}, {"peers", E}, {"tenants", T}};

unsigned bit_of(std::string_view section) {
  for (const SectionName& known : kNames) {
    if (known.name == section) return known.bit;
  }
  return 0;
}

const KeyRow* find_key(std::string_view name) {
  for (const KeyRow& row : kKeys) {
    if (row.key.name == name) return &row;
  }
  for (const KeyRow& row : kKeys) {
    if (std::ranges::count(split_list(row.key.aliases, ','), name) > 0) return &row;
  }
  return nullptr;
}

std::string unknown_key(std::string_view section, std::string_view name) {
  if (const KeyRow* elsewhere = find_key(name))
    return fmt::format("key {} is not allowed in [{}]; it belongs in [{}]", elsewhere->key.name,
                       section, fmt::join(section_names(elsewhere->key.sections), "], ["));
  std::vector<std::string_view> names;
  for (const KeyRow& row : kKeys) {
    if ((row.key.sections & bit_of(section)) != 0) names.push_back(row.key.name);
  }
  const std::string wanted = lower(name.substr(0, 100));
  const std::string best = nearest_name(wanted, names, wanted.size() / 3);
  return fmt::format("unknown key \"{}\" in [{}]{}", shown(name), section,
                     best.empty() ? "" : fmt::format(" (did you mean \"{}\"?)", best));
}

std::optional<int> peer_id(std::string_view name) {
  return number_between(name, 1, 65535);
}

// What is wrong with the name of a line; empty: nothing.
std::string check_name(unsigned section, const std::string& name) {
  if (name.empty()) return "the name is empty";
  if (section == D) {
    if (name == "pgbouncer" || name == "pgweir")
      return fmt::format("database name \"{}\" is reserved for the admin console", name);
    if (name.size() > kMaxDatabaseName)
      return fmt::format("database name \"{}\" is longer than {} bytes", shown(name),
                         kMaxDatabaseName);
  }
  if (section == U && name.size() > kMaxUserName)
    return fmt::format("user name \"{}\" is longer than {} bytes", shown(name), kMaxUserName);
  if (section == P) {
    const std::size_t dot = name.find('.', 1);
    if (dot == std::string::npos || dot + 1 == name.size())
      return fmt::format("pool name \"{}\" is not of the form user.database", shown(name));
    if (name.size() > kMaxUserName + 1 + kMaxDatabaseName)
      return fmt::format("the name of pool \"{}\" is too long", shown(name));
  }
  if (section == T && (name.size() > kMaxTenantName || name.find('/') != std::string::npos))
    return fmt::format("a tenant name must have at most {} bytes and no slash", kMaxTenantName);
  if (section == E && !peer_id(name))
    return fmt::format("\"{}\" is not a valid peer ID (1 to 65535)", shown(name));
  return {};
}

// What is wrong with the line as a whole.
std::string check_whole(unsigned section, const std::string& name,
                        const SectionSettings& settings) {
  if (section == E && !settings.host) return fmt::format("peer {} has no host", name);
  if (section == D && settings.dbname && settings.dbname->empty()) return "dbname is empty";
  if (section == D && settings.user && settings.user->empty()) return "user is empty";
  if (section == T && settings.user.value_or("").empty() && settings.database.value_or("").empty())
    return fmt::format("tenant {} requires user=, database= or both", name);
  if (section == T && settings.limit > 0 && settings.guarantee > settings.limit)
    return fmt::format("the guarantee of tenant {} is above its limit", name);
  return {};
}

void store(SectionTables& tables, unsigned section, const std::string& name,
           SectionSettings settings) {
  if (section == D) tables.databases.insert_or_assign(name, std::move(settings));
  if (section == U) tables.users.insert_or_assign(name, std::move(settings));
  if (section == P) tables.pools.insert_or_assign(name, std::move(settings));
  if (section == T) tables.tenants.insert_or_assign(name, std::move(settings));
  if (section == E) tables.peers.insert_or_assign(*peer_id(name), std::move(settings));
}

} // namespace

std::vector<std::string_view> section_names(unsigned bits) {
  std::vector<std::string_view> names;
  for (const SectionName& known : kNames) {
    if ((bits & known.bit) != 0) names.push_back(known.name);
  }
  return names;
}

std::vector<std::string> add_settings(SectionTables& tables, std::string_view section,
                                      const std::string& name, const SettingPairs& settings) {
  std::vector<std::string> wrong;
  const unsigned bit = bit_of(section);
  if (bit == 0) return wrong;
  const auto note = [&](std::string message) {
    if (!message.empty()) wrong.push_back(std::move(message));
  };
  note(check_name(bit, name));
  SectionSettings line;
  for (const auto& [key, value] : settings) {
    const KeyRow* row = find_key(key);
    if (const std::optional<Status> removed = check_removed(key, value)) {
      if (!*removed) note(fmt::format("{}: {}", key, removed->error().message));
    } else if (row == nullptr || (row->key.sections & bit) == 0) {
      note(unknown_key(section, key));
    } else {
      note(row->set(line, *row, value));
    }
  }
  if (wrong.empty()) note(check_whole(bit, name, line));
  if (wrong.empty()) store(tables, bit, name, std::move(line));
  return wrong;
}

std::string settings_text(const SettingPairs& settings) {
  std::string text;
  for (const auto& [key, value] : settings) {
    const KeyRow* row = find_key(key);
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", key,
                        row != nullptr && row->secret ? "*****" : value);
  }
  return text;
}

std::vector<SectionKey> section_keys() {
  std::vector<SectionKey> keys;
  for (const KeyRow& row : kKeys) keys.push_back(row.key);
  return keys;
}

} // namespace weir::config
