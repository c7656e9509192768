#include "common/wire/backend.h"

#include <utility>

#include "common/base/byte_reader.h"
#include "common/base/sqlstate.h"

namespace weir::wire {

Error ErrorFields::to_error() const {
  const std::string_view state = sqlstate.size() == 5 ? sqlstate : sqlstate::kInternalError;
  Error error = make_error(state, std::string(message), std::string(detail), std::string(hint));
  error.from_server = true;
  if (severity == "WARNING") error.severity = Severity::Warning;
  if (severity == "FATAL") error.severity = Severity::Fatal;
  if (severity == "PANIC") error.severity = Severity::Panic;
  return error;
}

std::optional<Authentication> parse_authentication(Bytes body) {
  ByteReader reader(body);
  Authentication message;
  message.code = reader.i32();
  if (!reader.ok()) return std::nullopt;
  switch (message.code) {
  case 0:
  case 3: return if_all_read(reader, std::move(message));
  case 5: message.data = reader.take(4); return if_all_read(reader, std::move(message));
  case 10:
    // The list also ends when there is no NUL any more.
    for (std::string_view name = reader.cstring(); !name.empty(); name = reader.cstring())
      message.mechanisms.push_back(name);
    return if_all_read(reader, std::move(message));
  default: message.data = reader.rest(); return message;
  }
}

std::optional<ParameterStatus> parse_parameter_status(Bytes body) {
  ByteReader reader(body);
  const ParameterStatus message{.name = reader.cstring(), .value = reader.cstring()};
  return message.name.empty() ? std::nullopt : if_all_read(reader, message);
}

std::optional<BackendKeyData> parse_backend_key_data(Bytes body) {
  ByteReader reader(body);
  BackendKeyData message{.pid = reader.i32(), .key = reader.rest()};
  if (!reader.ok() || message.key.size() < 4 || message.key.size() > 256) return std::nullopt;
  return message;
}

std::optional<char> parse_ready_for_query(Bytes body) {
  if (body.size() != 1) return std::nullopt;
  const char status = static_cast<char>(body[0]);
  if (status != 'I' && status != 'T' && status != 'E') return std::nullopt;
  return status;
}

std::optional<ErrorFields> parse_error_fields(Bytes body) {
  ByteReader reader(body);
  ErrorFields fields;
  std::string_view localized;
  for (std::uint8_t field = reader.u8(); field != 0; field = reader.u8()) {
    const std::string_view value = reader.cstring();
    switch (field) {
    case 'V': fields.severity = value; break;
    case 'S': localized = value; break;
    case 'C': fields.sqlstate = value; break;
    case 'M': fields.message = value; break;
    case 'D': fields.detail = value; break;
    case 'H': fields.hint = value; break;
    case 'W': fields.where = value; break;
    case 'R': fields.routine = value; break;
    default: break;
    }
  }
  if (fields.severity.empty()) fields.severity = localized;
  return if_all_read(reader, fields);
}

std::optional<DataRow> parse_data_row(Bytes body) {
  ByteReader reader(body);
  const std::int16_t count = reader.i16();
  // Each value has four bytes of length. The test keeps a server from making pgweir reserve more
  // than it has sent.
  if (count < 0 || static_cast<std::size_t>(count) > reader.remaining() / 4) return std::nullopt;
  DataRow row;
  row.values.resize(static_cast<std::size_t>(count));
  for (auto& value : row.values) {
    const std::int32_t length = reader.i32();
    if (length < -1) return std::nullopt;
    if (length >= 0) value = as_text(reader.take(static_cast<std::size_t>(length)));
  }
  return if_all_read(reader, std::move(row));
}

std::optional<NotificationResponse> parse_notification(Bytes body) {
  ByteReader reader(body);
  const NotificationResponse message{
      .pid = reader.i32(), .channel = reader.cstring(), .payload = reader.cstring()};
  return if_all_read(reader, message);
}

} // namespace weir::wire
