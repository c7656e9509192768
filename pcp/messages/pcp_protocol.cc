#include "pcp/messages/pcp_protocol.h"

#include <algorithm>
#include <iterator>
#include <system_error>

#include "common/base/byte_reader.h"
#include "common/base/byte_writer.h"
#include "common/base/number.h"

namespace weir::pcp {
namespace {

enum class Arguments : std::uint8_t { None, Id, Letter, Promotion, Pair };

struct Row {
  Command command;
  char letter;
  Arguments arguments;
  char answer;
};

constexpr Row kRows[] = {
#define COMMAND(name, letter, arguments, answer)                                                   \
  {Command::name, letter, Arguments::arguments, answer},
#include "pcp/messages/commands.def"
#undef COMMAND
};

const Row& row_of(Command command) {
  return kRows[static_cast<std::size_t>(command)];
}

bool read_id(std::string_view text, std::int32_t& into) {
  const auto value = parse_number<std::int32_t>(text);
  into = value.value_or(0);
  return value.has_value();
}

bool read_arguments(Arguments arguments, ByteReader& reader, Request& into) {
  switch (arguments) {
  case Arguments::None: break;
  case Arguments::Id: return read_id(reader.cstring(), into.id);
  case Arguments::Letter: into.letter = static_cast<char>(reader.u8()); break;
  case Arguments::Promotion: {
    std::string_view text = reader.cstring();
    while (text.ends_with(' ')) text.remove_suffix(1);
    into.letter = static_cast<char>(reader.u8());
    return read_id(text, into.id);
  }
  case Arguments::Pair:
    into.first = reader.cstring();
    into.second = reader.cstring();
    break;
  }
  return true;
}

std::string sendable(std::string text) {
  if (!text.empty() && (text[0] == 'S' || text[0] == 'D' || text[0] == 'M'))
    text[0] = static_cast<char>(text[0] - 'A' + 'a');
  return text;
}

} // namespace

NextPacket next_packet(Bytes bytes, std::uint32_t longest) {
  NextPacket next;
  ByteReader reader(bytes);
  next.packet.letter = static_cast<char>(reader.u8());
  const std::uint32_t length = reader.u32();
  if (!reader.ok()) return next;
  if (length < kShortest || length > longest) {
    next.kind = NextPacket::Kind::Violation;
    next.length = length;
    return next;
  }
  next.packet.body = reader.take(length - kShortest);
  if (!reader.ok()) return next;
  next.kind = NextPacket::Kind::Whole;
  next.size = std::size_t{length} + 1;
  return next;
}

std::optional<Request> parse_request(const Packet& packet) {
  const auto* row = std::ranges::find(kRows, packet.letter, &Row::letter);
  if (row == std::end(kRows)) return std::nullopt;
  Request request;
  request.command = row->command;
  ByteReader reader(packet.body);
  if (!read_arguments(row->arguments, reader, request) || !reader.ok() || !reader.at_end())
    return std::nullopt;
  return request;
}

std::string request_packet(const Request& request) {
  const Row& row = row_of(request.command);
  std::string body;
  ByteWriter writer(body);
  switch (row.arguments) {
  case Arguments::None: break;
  case Arguments::Id: writer.cstring(std::to_string(request.id)); break;
  case Arguments::Letter: writer.u8(static_cast<std::uint8_t>(request.letter)); break;
  case Arguments::Promotion:
    writer.cstring(std::to_string(request.id) + " ").u8(static_cast<std::uint8_t>(request.letter));
    break;
  case Arguments::Pair: writer.cstring(request.first).cstring(request.second); break;
  }
  return raw_packet(row.letter, body);
}

char answer_letter(Command command) {
  return row_of(command).answer;
}

std::string raw_packet(char letter, std::string_view body) {
  std::string out(1, letter);
  ByteWriter(out).u32(static_cast<std::uint32_t>(kShortest + body.size())).raw(body);
  return out;
}

std::string text_packet(char letter, const std::vector<std::string_view>& texts) {
  std::string body;
  for (const std::string_view text : texts) ByteWriter(body).cstring(text);
  return raw_packet(letter, body);
}

std::string error_packet(const Error& error) {
  std::string body;
  ByteWriter writer(body);
  writer.u8('S').cstring(severity_text(error.severity)).u8('C').cstring(error.sqlstate);
  writer.u8('M').cstring(sendable(error.message));
  if (!error.detail.empty()) writer.u8('D').cstring(sendable(error.detail));
  if (!error.hint.empty()) writer.u8('H').cstring(sendable(error.hint));
  writer.u8(0);
  return raw_packet('E', body);
}

std::vector<std::string_view> texts_of(Bytes body) {
  std::vector<std::string_view> texts;
  ByteReader reader(body);
  while (!reader.at_end()) {
    const std::string_view text = reader.cstring();
    if (!reader.ok()) break;
    texts.push_back(text);
  }
  return texts;
}

Error parse_error(Bytes body) {
  Error error;
  for (const std::string_view text : texts_of(body)) {
    if (text.empty()) break;
    const std::string_view value = text.substr(1);
    switch (text[0]) {
    case 'S':
      error.severity = value == "FATAL"     ? Severity::Fatal
                       : value == "PANIC"   ? Severity::Panic
                       : value == "WARNING" ? Severity::Warning
                       : value == "NOTICE"  ? Severity::Notice
                                            : Severity::Error;
      break;
    case 'C': error.sqlstate = value; break;
    case 'M': error.message = value; break;
    case 'D': error.detail = value; break;
    case 'H': error.hint = value; break;
    default: break;
    }
  }
  return error;
}

} // namespace weir::pcp
