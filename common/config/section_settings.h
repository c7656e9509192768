// What a line of [databases], [users], [pools] or [peers] says, typed and checked. Made from
// section_keys.def. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/ascii.h"
#include "common/config/shared_map.h"

namespace weir::config {

enum class PoolMode : std::uint8_t { Session, Transaction, Statement };
// Each mode includes the guarantees of those before it.
enum class CausalMode : std::uint8_t { Off, Session, Global, Strict };
enum class TransactionRouting : std::uint8_t { Split, Primary };
enum class ClientRoute : std::uint8_t { Split, Primary, Standby };
enum class HostOrder : std::uint8_t { RoundRobin, Disable };

// The words of each enum, in its order.
template <std::size_t N> using EnumWords = std::array<std::string_view, N>;
template <typename Enum> inline constexpr EnumWords<0> kEnumWords{};
template <>
inline constexpr EnumWords<3> kEnumWords<PoolMode>{"session", "transaction", "statement"};
template <>
inline constexpr EnumWords<4> kEnumWords<CausalMode>{"off", "session", "global", "strict"};
template <> inline constexpr EnumWords<2> kEnumWords<TransactionRouting>{"split", "primary"};
template <> inline constexpr EnumWords<3> kEnumWords<ClientRoute>{"split", "primary", "standby"};
template <> inline constexpr EnumWords<2> kEnumWords<HostOrder>{"round-robin", "disable"};

// Takes those words in any case; nothing for other words.
template <typename Enum> std::optional<Enum> parse_enum(std::string_view text) {
  for (std::size_t i = 0; i < kEnumWords<Enum>.size(); ++i) {
    if (is_same_word(text, kEnumWords<Enum>[i])) return static_cast<Enum>(i);
  }
  return std::nullopt;
}

template <typename Enum> std::string_view enum_word(Enum value) {
  const auto index = static_cast<std::size_t>(value);
  return index < kEnumWords<Enum>.size() ? kEnumWords<Enum>[index] : "?";
}

namespace detail::section {
using INT = std::int64_t; // times in seconds
using BOOL = bool;
using MODE = PoolMode;
using CAUSAL = CausalMode;
using ROUTING = TransactionRouting;
using ROUTE = ClientRoute;
using BALANCE = HostOrder;
using TEXT = std::string;
using SECRET = std::string;
} // namespace detail::section

// Of one line; what is not said there is empty. A size of -1 counts as not said and is stored as
// that.
struct SectionSettings {
#define KEY(kind, name, ...) std::optional<detail::section::kind> name{};
#include "common/config/section_keys.def"
#undef KEY
  bool operator==(const SectionSettings&) const = default;
};

enum class Section : std::uint8_t { Databases = 1, Users = 2, Pools = 4, Peers = 8, Tenants = 16 };
// The names of the sections with these bits.
std::vector<std::string_view> section_names(unsigned bits = ~0U);

// By PgBouncer's rules: the name "*" in [databases] stands for those without a line of their own;
// [pools] has "user.database"; [peers] has numbers 1 ... 65535.
struct SectionTables {
  SharedMap<SectionSettings> databases;
  SharedMap<SectionSettings> users;
  SharedMap<SectionSettings> pools;
  std::map<int, SectionSettings> peers;
  std::map<std::string, SectionSettings, std::less<>> tenants;
  // Their names by user and database, where an empty text matches all. See tenants.h.
  std::map<std::pair<std::string, std::string>, std::string> tenant_names;
};

using SettingPairs = std::vector<std::pair<std::string, std::string>>;

// Checks a line and puts it in its table, in the place of an earlier one of the same name. Each
// message says one thing that is wrong with the line; if there is any the tables are as before.
std::vector<std::string> add_settings(SectionTables& tables, std::string_view section,
                                      const std::string& name, const SettingPairs& settings);

// The line as SHOW and the log may have it: key=value, secrets as *****.
std::string settings_text(const SettingPairs& settings);

// For the reference: one row a key.
struct SectionKey {
  std::string_view name;
  unsigned sections = 0; // bits of Section
  std::string_view unit;
  std::string_view aliases;
  std::string_view documentation;
};
std::vector<SectionKey> section_keys();

} // namespace weir::config
