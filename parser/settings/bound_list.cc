#include "parser/settings/bound_list.h"

#include <algorithm>
#include <boost/json.hpp>

#include "common/base/ascii.h"
#include "common/base/byte_reader.h"
#include "common/base/utf8.h"

namespace weir::parser {
namespace {

using Calls = std::vector<SetConfigCall>;
using Elements = std::vector<std::string>;

constexpr std::size_t kMaxListedSettings = 200;

SetConfigCall local_call(std::string_view name, std::string_view value) {
  return {{0, std::string(name)}, {0, std::string(value)}, {0, "true"}};
}

// Null if the text is invalid.
boost::json::value parse_bound_json(std::string_view text) {
  if (text.starts_with('\1')) text.remove_prefix(1); // the version of jsonb's binary format
  // The bytes of such an escape depend on the encodings.
  if (text.find("\\u") != std::string_view::npos) return nullptr;
  boost::system::error_code error;
  return boost::json::parse(text, error);
}

std::size_t count_json_strings(std::string_view json) {
  std::size_t quotes = 0;
  for (std::size_t i = 0; i < json.size(); ++i) {
    if (json[i] == '"') ++quotes;
    if (json[i] == '\\') ++i;
  }
  return quotes / 2;
}

std::optional<Calls> read_json_pairs(std::string_view json) {
  const boost::json::value list = parse_bound_json(json);
  if (!list.is_array() || list.get_array().size() > kMaxListedSettings) return std::nullopt;
  Calls calls;
  for (const boost::json::value& element : list.get_array()) {
    const boost::json::array* pair = element.if_array();
    if (pair == nullptr || pair->size() != 2 || !pair->front().is_string() ||
        !pair->back().is_string())
      return std::nullopt;
    calls.push_back(local_call(pair->front().get_string(), pair->back().get_string()));
  }
  return calls;
}

std::optional<Calls> read_json_object(std::string_view json) {
  const boost::json::value list = parse_bound_json(json);
  if (!list.is_object() || list.get_object().size() > kMaxListedSettings) return std::nullopt;
  // The parser drops a repeated key, but the server does not.
  if (count_json_strings(json) != 2 * list.get_object().size()) return std::nullopt;
  Calls calls;
  for (const auto& member : list.get_object()) {
    if (!member.value().is_string()) return std::nullopt;
    calls.push_back(local_call(member.key(), member.value().get_string()));
  }
  return calls;
}

// jsonb stores short keys first.
std::optional<Calls> read_jsonb_object(std::string_view json) {
  std::optional<Calls> calls = read_json_object(json);
  const auto place = [](const SetConfigCall& call) {
    const std::string name = call.name.value.value_or("");
    return std::pair(name.size(), name);
  };
  if (calls) std::ranges::sort(*calls, {}, place);
  return calls;
}

// Removes the first element from `text`. Nothing for NULL, and for unquoted text that the server
// would trim or unescape.
std::optional<std::string> take_array_element(std::string_view& text) {
  if (!text.starts_with('"')) {
    std::string element(text.substr(0, text.find_first_of(",{}\"\\ \t\n\r\v\f")));
    text.remove_prefix(element.size());
    if (element.empty() || lower(element) == "null") return std::nullopt;
    return element;
  }
  std::string element;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] == '"') {
      text.remove_prefix(i + 1);
      return element;
    }
    if (text[i] == '\\' && ++i == text.size()) break;
    element += text[i];
  }
  return std::nullopt;
}

std::optional<Elements> read_text_array(std::string_view text) {
  // In other encodings a backslash can be a part of a character.
  if (!text.starts_with('{') || !is_valid_utf8(text)) return std::nullopt;
  Elements elements;
  if (text == "{}") return elements;
  do {
    text.remove_prefix(1);
    std::optional<std::string> element = take_array_element(text);
    if (!element || elements.size() == kMaxListedSettings) return std::nullopt;
    elements.push_back(std::move(*element));
  } while (text.starts_with(','));
  if (text != "}") return std::nullopt;
  return elements;
}

// The server checks the type of the elements.
std::optional<Elements> read_binary_array(std::string_view bytes) {
  ByteReader reader(as_bytes(bytes));
  const std::uint32_t dimensions = reader.u32();
  reader.take(8); // flags and type
  const std::uint32_t count = dimensions == 1 ? reader.u32() : 0;
  if (dimensions > 1 || count > kMaxListedSettings) return std::nullopt;
  if (dimensions == 1) reader.take(4); // the lower bound
  Elements elements;
  // The length of NULL is -1, which makes the reader fail.
  while (elements.size() < count) elements.emplace_back(as_text(reader.take(reader.u32())));
  if (!reader.ok() || !reader.at_end()) return std::nullopt;
  return elements;
}

std::optional<Elements> read_array(std::string_view value) {
  auto elements = value.starts_with('\0') ? read_binary_array(value) : read_text_array(value);
  const auto has_nul = [](const std::string& one) { return one.find('\0') != std::string::npos; };
  if (elements && std::ranges::any_of(*elements, has_nul)) return std::nullopt;
  return elements;
}

std::optional<Calls> read_arrays(std::string_view name_array, std::string_view value_array) {
  const std::optional<Elements> names = read_array(name_array);
  const std::optional<Elements> values = read_array(value_array);
  if (!names || !values || names->size() != values->size()) return std::nullopt;
  Calls calls;
  for (std::size_t i = 0; i < names->size(); ++i)
    calls.push_back(local_call((*names)[i], (*values)[i]));
  return calls;
}

} // namespace

std::optional<Calls> read_bound_list(SetConfigCall::List list, std::string_view names,
                                     std::string_view values) {
  using enum SetConfigCall::List;
  switch (list) {
  case JsonPairs: return read_json_pairs(names);
  case JsonObject: return read_json_object(names);
  case JsonbObject: return read_jsonb_object(names);
  case Arrays: return read_arrays(names, values);
  case None: break;
  }
  return std::nullopt;
}

} // namespace weir::parser
