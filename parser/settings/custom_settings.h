// The custom parameters, such as app.tenant, that code reads and sets. A server connection keeps
// such a name for life, and then returns an empty string where a new one returns NULL.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace weir::parser {

// A set of names, with one hashed bit for each, so that it has a fixed size and is never full.
using SettingBits = std::uint64_t;
inline constexpr SettingBits kAllSettings = ~SettingBits{0};

// `name` is in lower case. Empty for a built-in parameter.
inline SettingBits setting_bit(std::string_view name) {
  constexpr std::size_t kBits = 64;
  if (name.find('.') == std::string_view::npos) return 0;
  return SettingBits{1} << (std::hash<std::string_view>()(name) % kBits);
}

struct CustomSettings {
  SettingBits read = 0;
  SettingBits set = 0; // for the session or the transaction

  bool operator==(const CustomSettings&) const = default;
  bool none() const { return (read | set) == 0; }
  void add(const CustomSettings& other) {
    read |= other.read;
    set |= other.set;
  }
};

} // namespace weir::parser
