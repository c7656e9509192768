// libpg_query builds the tree of protobuf-c messages, serializes it, and frees it. Serializing and
// reading it back cost several times the parse, because protobuf-c tests each of a Node's 270
// alternatives. So the linker redirects those two calls of a static libpg_query to this file (see
// CMakeLists.txt), which copies the tree instead. A shared library returns the bytes as usual.
#include "parser/pg_tree.h"

#include <cstring>

#include "parser/walk.h"

namespace weir::parser {
namespace {

// Where the tree of this thread's current parse goes.
struct TreeCapture {
  std::pmr::memory_resource* memory = nullptr;
  PgQuery__ParseResult* tree = nullptr;
};

TreeCapture& tree_capture() {
  thread_local TreeCapture capture;
  return capture;
}

void* copy_bytes(const void* from, std::size_t size, std::pmr::memory_resource& memory) {
  return std::memcpy(memory.allocate(size, alignof(void*)), from, size);
}

void* copy_string(const char* text, std::pmr::memory_resource& memory) {
  return text == nullptr ? nullptr : copy_bytes(text, std::strlen(text) + 1, memory);
}

// Lists of numbers come out empty. They occur only in analyzed statements.
void* copy_message(const Message& from, std::pmr::memory_resource& memory) {
  auto* copy = static_cast<std::byte*>(copy_bytes(&from, from.descriptor->sizeof_message, memory));
  for (const ProtobufCFieldDescriptor& field : fields_in_use(from)) {
    const std::span<const void* const> values = pointers_in(from, field);
    auto* slots = reinterpret_cast<void**>(copy + field.offset);
    if (field.label == PROTOBUF_C_LABEL_REPEATED) {
      *reinterpret_cast<std::size_t*>(copy + field.quantifier_offset) = values.size();
      *slots = values.empty() ? nullptr : memory.allocate(values.size_bytes(), alignof(void*));
      slots = static_cast<void**>(*slots);
    }
    // A plain loop, because the stack must hold a frame for each level of the tree.
    for (const void* value : values) {
      if (value != nullptr && field.type == PROTOBUF_C_TYPE_MESSAGE) {
        *slots = copy_message(*static_cast<const Message*>(value), memory);
      } else {
        *slots = copy_string(static_cast<const char*>(value), memory);
      }
      ++slots;
    }
  }
  return copy;
}

PgQuery__ParseResult* unpack_tree(const PgQueryProtobuf& bytes, std::pmr::memory_resource& memory) {
  ProtobufCAllocator allocator{[](void* from, std::size_t size) {
                                 return static_cast<std::pmr::memory_resource*>(from)->allocate(
                                     size);
                               },
                               [](void*, void*) {}, &memory};
  return pg_query__parse_result__unpack(&allocator, bytes.len,
                                        reinterpret_cast<const std::uint8_t*>(bytes.data));
}

} // namespace

std::size_t skip_packed_size(const PgQuery__ParseResult* tree) noexcept
    __asm__("__wrap_pg_query__parse_result__get_packed_size");
std::size_t capture_tree(const PgQuery__ParseResult* tree, std::uint8_t* out) noexcept
    __asm__("__wrap_pg_query__parse_result__pack");

std::size_t skip_packed_size(const PgQuery__ParseResult* /*tree*/) noexcept {
  return 0;
}

std::size_t capture_tree(const PgQuery__ParseResult* tree, std::uint8_t* /*out*/) noexcept {
  TreeCapture& capture = tree_capture();
  capture.tree = static_cast<PgQuery__ParseResult*>(copy_message(tree->base, *capture.memory));
  return 0;
}

PgTree::PgTree(const std::string& text) {
  tree_capture() = {&memory_, nullptr};
  const PgQueryProtobufParseResult result = pg_query_parse_protobuf(text.c_str());
  if (result.error == nullptr) {
    tree_ = tree_capture().tree;
    if (tree_ == nullptr) tree_ = unpack_tree(result.parse_tree, memory_);
  }
  pg_query_free_protobuf_parse_result(result);
}

} // namespace weir::parser
