// How what children of one build send each other, and keep for themselves, is written: one format
// for both ways. For the files that encode and decode such records; lengths and counts are checked,
// and what they mean is their reader's business.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "child/state/session_snapshot.h"
#include "common/base/byte_reader.h"
#include "common/base/byte_writer.h"

namespace weir::child::record {

// A field() takes each field in turn, and either writes it or reads it.
class Writer {
public:
  explicit Writer(std::string& out) : out_(out) {}

  // Small numbers take one byte: seven bits each, the lowest first, the eighth tells that more
  // follow.
  void number(std::uint64_t value) {
    while (value >= 0x80U) {
      out_.u8(static_cast<std::uint8_t>(value | 0x80U));
      value >>= 7U;
    }
    out_.u8(static_cast<std::uint8_t>(value));
  }
  void text(const std::string& value) {
    number(value.size());
    out_.raw(value);
  }

private:
  ByteWriter out_;
};

class Reader {
public:
  explicit Reader(Bytes bytes) : in_(bytes) {}

  void number(std::uint64_t& value) {
    value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint64_t byte = in_.u8();
      value |= (byte & 0x7fU) << shift;
      if ((byte & 0x80U) == 0) return;
    }
    broken_ = true;
  }
  void text(std::string& value) {
    std::uint64_t size = 0;
    number(size);
    value = as_text(in_.take(size));
  }
  // How many elements follow: each takes at least one byte.
  std::size_t count() {
    std::uint64_t count = 0;
    number(count);
    if (count > in_.remaining()) broken_ = true;
    return broken_ ? 0 : static_cast<std::size_t>(count);
  }
  void fail() { broken_ = true; }
  bool done() const { return in_.ok() && !broken_ && in_.at_end(); }

private:
  ByteReader in_;
  bool broken_ = false;
};

inline void field(Writer& writer, const std::string& value) {
  writer.text(value);
}
inline void field(Reader& reader, std::string& value) {
  reader.text(value);
}
inline void field(Writer& writer, std::uint64_t value) {
  writer.number(value);
}
inline void field(Reader& reader, std::uint64_t& value) {
  reader.number(value);
}
inline void field(Writer& writer, bool value) {
  writer.number(value ? 1 : 0);
}
inline void field(Reader& reader, bool& value) {
  std::uint64_t number = 0;
  reader.number(number);
  value = number != 0;
}
inline void field(Writer& writer, std::uint32_t value) {
  writer.number(value);
}
inline void field(Reader& reader, std::uint32_t& value) {
  std::uint64_t number = 0;
  reader.number(number);
  value = static_cast<std::uint32_t>(number);
}
inline void field(Writer& writer, std::int32_t value) {
  writer.number(static_cast<std::uint32_t>(value));
}
inline void field(Reader& reader, std::int32_t& value) {
  std::uint32_t number = 0;
  field(reader, number);
  value = static_cast<std::int32_t>(number);
}
inline void field(Writer& writer, std::int64_t value) {
  writer.number(static_cast<std::uint64_t>(value));
}
inline void field(Reader& reader, std::int64_t& value) {
  std::uint64_t number = 0;
  reader.number(number);
  value = static_cast<std::int64_t>(number);
}
inline void field(Writer& writer, double value) {
  writer.number(std::bit_cast<std::uint64_t>(value));
}
inline void field(Reader& reader, double& value) {
  std::uint64_t number = 0;
  reader.number(number);
  value = std::bit_cast<double>(number);
}
// An enumerator, of which LAST is the last.
template <typename Enum> void choice(Writer& writer, Enum value, Enum) {
  writer.number(static_cast<std::uint64_t>(value));
}
template <typename Enum> void choice(Reader& reader, Enum& value, Enum last) {
  std::uint64_t number = 0;
  reader.number(number);
  if (number > static_cast<std::uint64_t>(last)) return reader.fail();
  value = static_cast<Enum>(number);
}

template <typename Codec, typename Pair> void pair_fields(Codec& codec, Pair& pair) {
  field(codec, pair.first);
  field(codec, pair.second);
}
template <typename List, typename Each> void list(Writer& writer, const List& all, Each each) {
  writer.number(all.size());
  for (const auto& one : all) each(writer, one);
}
template <typename List, typename Each> void list(Reader& reader, List& all, Each each) {
  all.resize(reader.count());
  for (auto& one : all) each(reader, one);
}

inline constexpr auto kPair = [](auto& codec, auto& pair) { pair_fields(codec, pair); };

// SessionSnapshot::Pair.
template <typename Codec, typename Pair> void facts_of_pair(Codec& codec, Pair& pair) {
  field(codec, pair.from_primary);
  list(codec, pair.parameters, kPair);
  field(codec, pair.defaults_known);
  list(codec, pair.search_path, [](auto& each, auto& schema) { field(each, schema); });
  for (auto* flag :
       {&pair.serializable_default, &pair.unusual_isolation, &pair.foreign_role_settings})
    field(codec, *flag);
  field(codec, pair.checked_change);
  field(codec, pair.fingerprint);
}

inline void optional_text(Writer& writer, const std::optional<std::string>& text) {
  field(writer, text.has_value());
  if (text) field(writer, *text);
}
inline void optional_text(Reader& reader, std::optional<std::string>& text) {
  bool there = false;
  field(reader, there);
  if (there) field(reader, text.emplace());
}

inline void optional_pair(Writer& writer, const std::optional<SessionSnapshot::Pair>& pair) {
  field(writer, pair.has_value());
  if (pair) facts_of_pair(writer, *pair);
}
inline void optional_pair(Reader& reader, std::optional<SessionSnapshot::Pair>& pair) {
  bool there = false;
  field(reader, there);
  if (there) facts_of_pair(reader, pair.emplace());
}

inline bool is_name(const std::string& text) {
  return !text.empty() && text.find('\0') == std::string::npos;
}

} // namespace weir::child::record
