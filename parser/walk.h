// Visits every message of a protobuf-c tree by its descriptor, so that no kind of node can be
// forgotten: what is new in a grammar is visited like everything else.
#pragma once

#include <pg_query.pb-c.h>
#include <protobuf-c/protobuf-c.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "parser/pg_tree.h"

namespace weir::parser {

inline std::span<const ProtobufCFieldDescriptor> fields_of(const ProtobufCMessage& message) {
  return {message.descriptor->fields, message.descriptor->n_fields};
}

// The messages or strings in that field; they may be null. Empty for a field of another type.
inline std::span<const void* const> pointers_in(const ProtobufCMessage& message,
                                                const ProtobufCFieldDescriptor& field) {
  if (field.type != PROTOBUF_C_TYPE_MESSAGE && field.type != PROTOBUF_C_TYPE_STRING) return {};
  const auto* base = reinterpret_cast<const std::byte*>(&message);
  const auto* value = reinterpret_cast<const void* const*>(base + field.offset);
  if (field.label == PROTOBUF_C_LABEL_REPEATED)
    return {static_cast<const void* const*>(*value),
            *reinterpret_cast<const std::size_t*>(base + field.quantifier_offset)};
  const bool is_other_alternative =
      (field.flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
      *reinterpret_cast<const std::uint32_t*>(base + field.quantifier_offset) != field.id;
  return {value, is_other_alternative ? 0U : 1U};
}

// Calls VISIT(const ProtobufCMessage&) for each message directly below MESSAGE and
// TEXT(std::string_view) for each string field, in the order of the fields.
template <typename Visit, typename Text>
void for_each_child(const ProtobufCMessage& message, Visit&& visit, Text&& text) {
  // It has a field for each kind of node, and only one is set.
  if (const auto* node = as<PgQuery__Node>(message)) {
    if (const Message* content = message_in(node)) visit(*content);
    return;
  }
  for (const ProtobufCFieldDescriptor& field : fields_of(message)) {
    for (const void* value : pointers_in(message, field)) {
      if (value == nullptr) continue;
      if (field.type == PROTOBUF_C_TYPE_MESSAGE) {
        visit(*static_cast<const ProtobufCMessage*>(value));
      } else {
        text(std::string_view(static_cast<const char*>(value)));
      }
    }
  }
}

} // namespace weir::parser
