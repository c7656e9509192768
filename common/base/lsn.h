// Write-ahead log positions in PostgreSQL's notation, such as 16/B374D848.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/number.h"

namespace weir {

// Accepts what the pg_lsn type accepts.
inline std::optional<std::uint64_t> parse_lsn(std::string_view text) {
  const auto half = [](std::string_view digits) -> std::optional<std::uint32_t> {
    return digits.size() <= 8 ? parse_number<std::uint32_t>(digits, 16) : std::nullopt;
  };
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const auto high = half(text.substr(0, slash));
  const auto low = half(text.substr(slash + 1));
  if (!high || !low) return std::nullopt;
  return (std::uint64_t{*high} << 32U) | *low;
}

inline std::string format_lsn(std::uint64_t lsn) {
  return fmt::format("{:X}/{:X}", lsn >> 32U, lsn & 0xFFFFFFFFU);
}

} // namespace weir
