#include "common/wire/frontend.h"

#include "common/base/byte_reader.h"

namespace weir::wire {
namespace {

// A count and that many format codes of two bytes each.
void skip_formats(ByteReader& reader) {
  const std::size_t count = reader.u16();
  reader.take(count * 2);
}

// A count and that many values, each with its length (-1: NULL). False: a length is negative.
bool skip_values(ByteReader& reader, std::size_t& count) {
  count = reader.u16();
  for (std::size_t i = 0; i < count && reader.ok(); ++i) {
    const std::int32_t length = reader.i32();
    if (length < -1) return false;
    if (length > 0) reader.take(static_cast<std::size_t>(length));
  }
  return true;
}

} // namespace

std::optional<QueryMessage> parse_query(Bytes body) {
  ByteReader reader(body);
  return if_all_read(reader, QueryMessage{reader.cstring()});
}

std::optional<ParseMessage> parse_parse(Bytes body) {
  ByteReader reader(body);
  ParseMessage message;
  message.name = reader.cstring();
  message.query = reader.cstring();
  const std::size_t count = reader.u16();
  message.types = reader.take(count * 4);
  return if_all_read(reader, message);
}

std::optional<BindMessage> parse_bind(Bytes body) {
  ByteReader reader(body);
  BindMessage message;
  message.portal = reader.cstring();
  message.statement = reader.cstring();
  message.rest = reader.rest();
  skip_formats(reader);
  const Bytes values = reader.rest();
  if (!skip_values(reader, message.value_count)) return std::nullopt;
  if (reader.ok()) message.values = values.first(values.size() - reader.remaining()).subspan(2);
  skip_formats(reader);
  return if_all_read(reader, message);
}

std::optional<DescribeMessage> parse_describe(Bytes body) {
  ByteReader reader(body);
  const DescribeMessage message{.kind = static_cast<char>(reader.u8()), .name = reader.cstring()};
  if (message.kind != 'S' && message.kind != 'P') return std::nullopt;
  return if_all_read(reader, message);
}

std::optional<CloseMessage> parse_close(Bytes body) {
  return parse_describe(body);
}

std::optional<ExecuteMessage> parse_execute(Bytes body) {
  ByteReader reader(body);
  return if_all_read(reader, ExecuteMessage{.portal = reader.cstring(), .max_rows = reader.i32()});
}

std::optional<std::string_view> parse_password(Bytes body) {
  ByteReader reader(body);
  return if_all_read(reader, reader.cstring());
}

std::optional<SaslInitialResponse> parse_sasl_initial(Bytes body) {
  ByteReader reader(body);
  SaslInitialResponse message;
  message.mechanism = reader.cstring();
  const std::int32_t length = reader.i32();
  if (length < -1) return std::nullopt;
  if (length >= 0) message.data = as_text(reader.take(static_cast<std::size_t>(length)));
  return if_all_read(reader, message);
}

} // namespace weir::wire
