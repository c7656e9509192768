// The name under which the facts about a database's tables and functions are cached. On the backend
// nodes it is the database's own. Another server has other facts, so its name gets a prefix.
//
// That server may still be the nodes' primary under another address. Writes and DDL therefore count
// for every catalog with the same database_of().
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace weir {

inline std::string catalog_on_host(std::uint64_t host, std::string_view database) {
  return fmt::format("\x01{:016x}{}", host, database);
}

inline std::string_view database_of(std::string_view catalog) {
  constexpr std::size_t kPrefix = 17;
  return catalog.size() >= kPrefix && catalog.front() == '\x01' ? catalog.substr(kPrefix) : catalog;
}

inline bool is_on_host(std::string_view catalog) {
  return database_of(catalog).size() != catalog.size();
}

} // namespace weir
