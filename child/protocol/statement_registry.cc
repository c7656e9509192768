#include "child/protocol/statement_registry.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <functional>

#include "common/base/ascii.h"
#include "common/base/byte_reader.h"
#include "common/base/byte_writer.h"
#include "common/base/check.h"

namespace weir::child {
namespace {

constexpr std::size_t kHeader = 5; // tag and length
constexpr std::size_t kKept = 512;
// of one definition: longer ones are held by those alone who use them
constexpr std::size_t kKeptBytes = 4096;

// Where the statement's name begins in MESSAGE.
std::size_t name_offset(Bytes message) {
  switch (static_cast<char>(message[0])) {
  case 'P': return kHeader;
  case 'B': return kHeader + ByteReader(message.subspan(kHeader)).cstring().size() + 1;
  default: return kHeader + 1; // Describe and Close: 'S'
  }
}

std::size_t name_size(Bytes message, std::size_t offset) {
  return ByteReader(message.subspan(offset)).cstring().size();
}

std::string_view definition_of(Bytes parse) {
  const std::size_t offset = name_offset(parse);
  return as_text(parse.subspan(offset + name_size(parse, offset) + 1));
}

void append_length(std::string& out, std::size_t length) {
  ByteWriter(out).u32(static_cast<std::uint32_t>(length));
}

// Where OLD_NAME ends in a digit and another follows, a longer name begins like it.
std::string renamed(std::string_view text, std::string_view old_name, std::string_view new_name) {
  std::string out;
  for (std::size_t at = text.find(old_name); at != text.npos; at = text.find(old_name)) {
    const std::size_t end = at + old_name.size();
    const bool whole = !is_digit(old_name.back()) || end == text.size() || !is_digit(text[end]);
    out += text.substr(0, at);
    out += whole ? new_name : old_name;
    text.remove_prefix(end);
  }
  out += text;
  return out;
}

} // namespace

std::string StatementRegistry::server_name(std::uint64_t number) const {
  return fmt::format("{}{:08x}_{}", kServerNamePrefix, tag_, number);
}

SharedStatementPtr StatementRegistry::alone(Bytes parse, std::string_view settings) {
  auto made = std::make_shared<SharedStatement>();
  made->number = ++numbers_;
  made->server_name = server_name(made->number);
  made->definition = std::string(definition_of(parse));
  made->settings = settings;
  return made;
}

SharedStatementPtr StatementRegistry::intern(Bytes parse, std::string_view settings) {
  const std::string_view definition = definition_of(parse);
  const std::hash<std::string_view> hash;
  std::weak_ptr<const SharedStatement>& slot = statements_[hash(definition) * 31 + hash(settings)];
  if (SharedStatementPtr known = slot.lock();
      known != nullptr && known->definition == definition && known->settings == settings)
    return known;
  SharedStatementPtr made = alone(parse, settings);
  slot = made;
  keep(made);
  if (statements_.size() > swept_at_) {
    std::erase_if(statements_, [](const auto& entry) { return entry.second.expired(); });
    swept_at_ = std::max<std::size_t>(256, 2 * statements_.size());
  }
  return made;
}

void StatementRegistry::keep(const SharedStatementPtr& statement) {
  if (statement->definition.size() + statement->settings.size() > kKeptBytes) return;
  if (kept_.size() < kKept) return kept_.push_back(statement);
  kept_[next_kept_++ % kKept] = statement;
}

bool names_a_moment(std::string_view text) {
  static constexpr std::string_view kWords[] = {"now", "today", "tomorrow", "yesterday"};
  if (text.find('\'') == std::string_view::npos && text.find('$') == std::string_view::npos)
    return false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char first = lower(text[i]);
    if (first == '\\') return true; // an escape may spell anything
    if (first != 'n' && first != 't' && first != 'y') continue;
    for (const std::string_view word : kWords) {
      if (!is_same_word(text.substr(i, word.size()), word)) continue;
      // now() is of each execution
      const bool call = i + word.size() < text.size() && text[i + word.size()] == '(';
      if (!call) return true;
    }
  }
  return false;
}

std::string rename_in_error(Bytes message, std::string_view old_name, std::string_view new_name) {
  std::string fields;
  ByteReader reader(message.subspan(std::min(kHeader, message.size())));
  for (std::uint8_t code = reader.u8(); code != 0; code = reader.u8()) {
    const std::string_view text = reader.cstring();
    ByteWriter(fields).u8(code).cstring(code == 'M' ? renamed(text, old_name, new_name)
                                                    : std::string(text));
  }
  if (!reader.ok()) return std::string(as_text(message));
  fields += '\0';
  std::string out(1, as_text(message)[0]);
  append_length(out, fields.size() + 4);
  return out + fields;
}

void encode_renamed(std::string& out, Bytes message, std::string_view name) {
  const std::size_t offset = name_offset(message);
  const std::size_t old_size = name_size(message, offset);
  const std::string_view text = as_text(message);
  out += text[0];
  append_length(out, message.size() - 1 - old_size + name.size());
  out += text.substr(kHeader, offset - kHeader);
  out += name;
  out += text.substr(offset + old_size);
}

bool may_infer_types(Bytes parse) {
  constexpr std::uint32_t kUnknownType = 705;
  ByteReader body(parse.subspan(kHeader));
  body.cstring();
  const std::string_view text = body.cstring();
  const auto stated = static_cast<std::uint16_t>(body.i16());
  for (unsigned i = 0; i < stated; ++i) {
    if (const std::uint32_t type = body.u32(); type == 0 || type == kUnknownType) return true;
  }
  for (std::size_t at = text.find('$'); at != text.npos; at = text.find('$', at + 1)) {
    unsigned number = 0;
    std::from_chars(text.data() + at + 1, text.data() + text.size(), number);
    if (number > stated) return true;
  }
  return false;
}

std::string with_parameter_types(Bytes parse, Bytes told) {
  const auto count = static_cast<std::uint16_t>(ByteReader(told).i16());
  if (told.size() != 2 + 4 * std::size_t{count}) return std::string(as_text(parse));
  const std::size_t name = name_size(parse, kHeader) + 1;
  const Bytes texts = parse.subspan(kHeader, name + name_size(parse, kHeader + name) + 1);
  std::string out = "P";
  append_length(out, 4 + texts.size() + told.size());
  return out.append(as_text(texts)).append(as_text(told));
}

} // namespace weir::child
