#include "common/config/parameter.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <iterator>
#include <unordered_map>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/text.h"
#include "common/config/removed.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

const Parameter kParameters[] = {
#define PARAM(kind, name, fallback, unit, low, high, context, effect, group, aliases, doc)         \
  {#name,                                                                                          \
   Kind::kind,                                                                                     \
   fallback,                                                                                       \
   unit,                                                                                           \
   static_cast<double>(low),                                                                       \
   static_cast<double>(high),                                                                      \
   Context::context,                                                                               \
   Effect::effect,                                                                                 \
   group,                                                                                          \
   aliases,                                                                                        \
   doc,                                                                                            \
   &Config::name},
#include "common/config/parameters.def"
#undef PARAM
};

std::unordered_map<std::string, const Parameter*> index_of_names() {
  std::unordered_map<std::string, const Parameter*> index;
  for (const Parameter& parameter : kParameters) {
    index.emplace(parameter.name, &parameter);
    for (const std::string& alias : split_list(parameter.aliases, ',')) {
      index.emplace(lower(alias.substr(0, alias.find(':'))), &parameter);
    }
  }
  return index;
}

std::unexpected<Error> not_a_choice(const Parameter& parameter, std::string_view text) {
  return invalid_setting(fmt::format("\"{}\" is not one of: {}", text, choice_words(parameter)));
}

// CHOICE as the table writes it, whatever the case of TEXT; null if there is none.
const Choice* find_choice(const std::vector<Choice>& choices, std::string_view text) {
  const std::string wanted = lower(text);
  const auto it = std::find_if(choices.begin(), choices.end(),
                               [&](const Choice& choice) { return lower(choice.word) == wanted; });
  return it == choices.end() ? nullptr : &*it;
}

Status set_enum(Config& config, const Parameter& parameter, std::string_view text) {
  if (text.empty() && parameter.default_text.empty()) { // "not set"
    field_of<std::string>(config, parameter).clear();
    return {};
  }
  if (auto removed = check_removed(parameter.name, text)) return *std::move(removed);
  const std::vector<Choice> choices = choices_of(parameter);
  // As in PostgreSQL, a parameter with the values on and off takes every spelling of a Boolean.
  if (const auto value = parse_bool(text); value && find_choice(choices, "on") != nullptr)
    text = *value ? "on" : "off";
  if (const Choice* choice = find_choice(choices, text)) {
    field_of<std::string>(config, parameter) = choice->word;
    return {};
  }
  const std::string wanted = lower(text);
  if (parameter.name == "backend_clustering_mode" &&
      (wanted == "native_replication" || wanted == "snapshot_isolation" || wanted == "slony")) {
    return invalid_setting(
        fmt::format("{} is not supported: pgweir does not replicate statements", wanted));
  }
  return not_a_choice(parameter, text);
}

Status set_number(Config& config, const Parameter& parameter, std::string_view text) {
  const bool octal = parameter.kind == Kind::OCTAL;
  const auto value = octal ? parse_octal(text) : parse_integer(text, parameter.unit);
  if (!value) {
    const std::string unit =
        parameter.unit.empty() ? "" : fmt::format(" (unit {})", parameter.unit);
    return invalid_setting(
        fmt::format("\"{}\" is not a valid {}integer{}", text, octal ? "octal " : "", unit));
  }
  const auto low = static_cast<std::int64_t>(parameter.minimum);
  const auto high = static_cast<std::int64_t>(parameter.maximum);
  if (*value < low || *value > high) {
    return invalid_setting(
        octal
            ? fmt::format("{:04o} is outside the valid range ({:04o} .. {:04o})", *value, low, high)
            : fmt::format("{} is outside the valid range ({} .. {})", *value, low, high));
  }
  field_of<std::int64_t>(config, parameter) = *value;
  return {};
}

Status set_real(Config& config, const Parameter& parameter, std::string_view text) {
  const auto value = parse_real(text);
  if (!value) return invalid_setting(fmt::format("\"{}\" is not a valid number", text));
  if (*value < parameter.minimum || *value > parameter.maximum) {
    return invalid_setting(fmt::format("{} is outside the valid range ({} .. {})", *value,
                                       parameter.minimum, parameter.maximum));
  }
  field_of<double>(config, parameter) = *value;
  return {};
}

// Their items must also compile without the anchors that Pattern adds, which make "*" valid.
constexpr std::string_view kPatternLists[] = {"read_only_function_list", "write_function_list",
                                              "session_safe_function_list",
                                              "primary_routing_query_pattern_list"};

Status check_item(const Parameter& parameter, const std::vector<Choice>& choices,
                  std::string& item) {
  if (!choices.empty()) {
    const Choice* choice = find_choice(choices, item);
    if (choice == nullptr) return not_a_choice(parameter, item);
    item = choice->word;
  }
  if (std::ranges::count(kPatternLists, parameter.name) == 0) return {};
  RE2::Options options;
  options.set_encoding(RE2::Options::EncodingLatin1);
  options.set_log_errors(false);
  const RE2 pattern(item, options);
  if (!pattern.ok())
    return invalid_setting(
        fmt::format("\"{}\" is not a valid regular expression: {}", item, pattern.error()));
  return {};
}

Status set_list(Config& config, const Parameter& parameter, std::string_view text) {
  std::vector<std::string> items = split_list(text, parameter.kind == Kind::LIST ? ',' : ';');
  const std::vector<Choice> choices = choices_of(parameter);
  for (std::string& item : items) WEIR_TRY(check_item(parameter, choices, item));
  field_of<std::vector<std::string>>(config, parameter) = std::move(items);
  return {};
}

} // namespace

std::span<const Parameter> parameters() {
  return kParameters;
}

std::string with_unit_of_name(const Parameter& parameter, std::string_view name,
                              std::string_view text) {
  const bool number = !text.empty() && text.find_first_not_of("0123456789.") == text.npos;
  for (const std::string& alias : split_list(parameter.aliases, ',')) {
    const std::size_t colon = alias.find(':');
    if (number && colon != std::string::npos && lower(name) == lower(alias.substr(0, colon)))
      return std::string(text) + alias.substr(colon + 1);
  }
  return std::string(text);
}

const Parameter* find_parameter(std::string_view name) {
  static const std::unordered_map<std::string, const Parameter*> index = index_of_names();
  const auto it = index.find(lower(name));
  return it == index.end() ? nullptr : it->second;
}

std::string nearest_parameter(std::string_view name) {
  const std::string wanted = lower(name.substr(0, 100));
  std::vector<std::string_view> names;
  for (const Parameter& parameter : kParameters) names.push_back(parameter.name);
  return nearest_name(wanted, names, wanted.size() / 3);
}

std::string nearest_name(std::string_view wanted, const std::vector<std::string_view>& names,
                         std::size_t most) {
  const auto distance = [&](std::string_view name) { return edit_distance(wanted, name); };
  const auto best = std::ranges::min_element(names, {}, distance);
  const bool is_near = best != names.end() && distance(*best) <= std::max<std::size_t>(2, most);
  return is_near ? std::string(*best) : std::string();
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t substituted = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({substituted, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row[b.size()];
}

std::vector<Choice> choices_of(const Parameter& parameter) {
  std::vector<Choice> choices;
  if (parameter.kind != Kind::ENUM && parameter.kind != Kind::LIST) return choices;
  for (const std::string& item : split_list(parameter.unit, ',')) {
    const std::size_t equals = std::min(item.find('='), item.size());
    choices.push_back({item.substr(0, equals), item.substr(std::min(equals + 1, item.size()))});
  }
  return choices;
}

std::string choice_words(const Parameter& parameter) {
  std::string text;
  for (const Choice& choice : choices_of(parameter))
    text += (text.empty() ? "" : ", ") + choice.word;
  return text;
}

Status set_parameter(Config& config, const Parameter& parameter, std::string_view text) {
  if (text.find('\0') != std::string_view::npos)
    return invalid_setting("the value contains a NUL byte");
  switch (parameter.kind) {
  case Kind::BOOL: {
    const auto value = parse_bool(text);
    if (!value)
      return invalid_setting(fmt::format("\"{}\" is not a Boolean value; use on or off", text));
    field_of<bool>(config, parameter) = *value;
    return {};
  }
  case Kind::OCTAL:
  case Kind::INT: return set_number(config, parameter, text);
  case Kind::REAL: return set_real(config, parameter, text);
  case Kind::SECRET:
    if (text.starts_with("TEXT<") && text.ends_with('>')) text = text.substr(5, text.size() - 6);
    [[fallthrough]];
  case Kind::TEXT: field_of<std::string>(config, parameter) = text; return {};
  case Kind::ENUM: return set_enum(config, parameter, text);
  case Kind::LIST:
  case Kind::QUERIES: return set_list(config, parameter, text);
  }
  return {};
}

bool differs(const Parameter& parameter, const Config& a, const Config& b) {
  return std::visit([&](auto field) { return a.*field != b.*field; }, parameter.field);
}

std::string show_parameter(const Config& config, const Parameter& parameter) {
  switch (parameter.kind) {
  case Kind::BOOL: return field_of<bool>(config, parameter) ? "on" : "off";
  case Kind::INT:
    return fmt::format("{}{}", field_of<std::int64_t>(config, parameter), parameter.unit);
  case Kind::OCTAL: return fmt::format("{:04o}", field_of<std::int64_t>(config, parameter));
  case Kind::REAL: return fmt::format("{}", field_of<double>(config, parameter));
  case Kind::SECRET: return field_of<std::string>(config, parameter).empty() ? "" : "*****";
  case Kind::TEXT:
  case Kind::ENUM: return field_of<std::string>(config, parameter);
  case Kind::LIST:
  case Kind::QUERIES: {
    const std::string separator = parameter.kind == Kind::LIST ? "," : ";";
    std::string text;
    for (const std::string& item : field_of<std::vector<std::string>>(config, parameter)) {
      if (!text.empty()) text += separator;
      text += with_replaced(item, separator, "\\" + separator);
    }
    return text;
  }
  }
  return {};
}

std::string raw_parameter(const Config& config, const Parameter& parameter) {
  switch (parameter.kind) {
  case Kind::BOOL: return field_of<bool>(config, parameter) ? "1" : "0";
  case Kind::INT: return std::to_string(field_of<std::int64_t>(config, parameter));
  case Kind::ENUM: {
    const std::vector<Choice> choices = choices_of(parameter);
    const std::string& word = field_of<std::string>(config, parameter);
    const Choice* choice = find_choice(choices, word);
    return choice != nullptr && !choice->number.empty() ? choice->number : word;
  }
  default: return show_parameter(config, parameter);
  }
}

} // namespace weir::config
