#include "common/config/units.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <iterator>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::config {
namespace {

enum class Family { Time, Size };

struct Unit {
  std::string_view name;
  Family family;
  std::int64_t in_least; // microseconds or bytes
};
constexpr Unit kUnits[] = {{"us", Family::Time, 1},
                           {"ms", Family::Time, 1000},
                           {"s", Family::Time, 1000000},
                           {"min", Family::Time, 60000000},
                           {"h", Family::Time, 3600000000LL},
                           {"d", Family::Time, 86400000000LL},
                           {"B", Family::Size, 1},
                           {"kB", Family::Size, 1024},
                           {"MB", Family::Size, 1LL << 20},
                           {"GB", Family::Size, 1LL << 30},
                           {"TB", Family::Size, 1LL << 40}};

const Unit* find_unit(std::string_view name) {
  const Unit* unit = std::ranges::find(kUnits, name, &Unit::name);
  return unit != std::end(kUnits) ? unit : nullptr;
}

} // namespace

std::optional<bool> parse_bool(std::string_view text) {
  const std::string word = lower(trim_spaces(text));
  if (word.empty()) return std::nullopt;
  const auto begins = [&](std::string_view whole, std::size_t least) {
    return word.size() >= least && whole.starts_with(word);
  };
  if (begins("true", 1) || begins("yes", 1) || word == "on" || word == "1") return true;
  if (begins("false", 1) || begins("no", 1) || begins("off", 2) || word == "0") return false;
  return std::nullopt;
}

std::optional<std::int64_t> parse_integer(std::string_view text, std::string_view base) {
  text = trim_spaces(text);
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  const bool hex = text.starts_with("0x") || text.starts_with("0X");
  if (hex) text.remove_prefix(2);
  std::int64_t number = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), number, hex ? 16 : 10);
  if (error != std::errc() || number < 0) return std::nullopt;
  const std::string_view unit_name =
      trim_spaces(text.substr(static_cast<std::size_t>(end - text.data())));
  if (negative) number = -number;
  if (unit_name.empty()) return number;
  const Unit* from = find_unit(unit_name);
  const Unit* to = find_unit(base);
  if (hex || from == nullptr || to == nullptr || from->family != to->family) return std::nullopt;
  const double value = static_cast<double>(number) * static_cast<double>(from->in_least) /
                       static_cast<double>(to->in_least);
  if (std::abs(value) > 9e15) return std::nullopt;
  // 100 ms as seconds must not become 0, which often means "no limit".
  if (value > 0 && value < 1) return 1;
  if (value < 0 && value > -1) return -1;
  return static_cast<std::int64_t>(std::llround(value));
}

std::string in_largest_unit(std::int64_t value, std::string_view unit) {
  std::string best = std::to_string(value);
  const Unit* from = find_unit(unit);
  if (value <= 0 || from == nullptr || value > INT64_MAX / from->in_least) return best;
  const std::int64_t in_least = value * from->in_least;
  for (const Unit& to : kUnits) {
    if (to.family == from->family && to.in_least >= from->in_least && in_least % to.in_least == 0)
      best = std::to_string(in_least / to.in_least) + std::string(to.name);
  }
  return best;
}

std::optional<double> parse_real(std::string_view text) {
  const auto value = parse_number<double>(trim_spaces(text));
  return value && std::isfinite(*value) ? value : std::nullopt;
}

std::optional<std::int64_t> parse_octal(std::string_view text) {
  const auto value = parse_number<std::int64_t>(trim_spaces(text), 8);
  return value && *value >= 0 ? value : std::nullopt;
}

std::vector<std::string> split_list(std::string_view text, char separator) {
  std::vector<std::string> items;
  std::string item;
  const auto finish = [&] {
    const std::string_view trimmed = trim_spaces(item);
    if (!trimmed.empty()) items.emplace_back(trimmed);
    item.clear();
  };
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size() &&
        (text[i + 1] == separator || text[i + 1] == '\'')) {
      item += text[++i];
    } else if (text[i] == separator) {
      finish();
    } else {
      item += text[i];
    }
  }
  finish();
  return items;
}

} // namespace weir::config
