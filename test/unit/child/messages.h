// Protocol messages for tests of session components.
#pragma once

#include "common/base/byte_reader.h"
#include "common/wire/encode.h"

namespace weir::child::msg {

inline std::string frame(char tag, const std::string& body = {}) {
  std::string out(1, tag);
  for (const unsigned shift : {24U, 16U, 8U, 0U})
    out += static_cast<char>((body.size() + 4) >> shift);
  return out + body;
}
inline std::string query(const std::string& sql) {
  return frame('Q', sql + '\0');
}
inline std::string parse(const std::string& name, const std::string& sql) {
  return frame('P', name + '\0' + sql + std::string(3, '\0'));
}
inline std::string bind(const std::string& statement = {}, const std::string& portal = {}) {
  return frame('B', portal + '\0' + statement + std::string(7, '\0'));
}
inline std::string execute() {
  return frame('E', std::string(5, '\0'));
}
inline std::string sync() {
  return frame('S');
}
inline std::string run(const std::string& statement = {}) {
  return msg::bind(statement) + execute() + sync();
}
inline std::string row() {
  return frame('T', std::string(2, '\0')) + frame('D', std::string(2, '\0'));
}
inline std::string done(const std::string& tag, char status = 'I') {
  return frame('C', tag + '\0') + frame('Z', {status});
}
inline std::string error(std::string_view code, char status = 'I') {
  std::string out;
  wire::encode_error(out, make_error(code, "scripted"));
  return out + frame('Z', {status});
}

// The type of each message.
inline std::string tags(std::string_view bytes) {
  std::string out;
  for (; !bytes.empty(); bytes.remove_prefix(1 + ByteReader(as_bytes(bytes.substr(1))).u32()))
    out += bytes[0];
  return out;
}

} // namespace weir::child::msg
