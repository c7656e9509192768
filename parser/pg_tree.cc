// libpg_query builds the tree of protobuf-c messages, serializes it, and frees it. Serializing and
// reading it back cost several times the parse, because protobuf-c tests each of a Node's 270
// alternatives. So the linker redirects those two calls of a static libpg_query to this file (see
// CMakeLists.txt), and the call that frees the parse's memory context. PgTree then owns that
// context, with the tree in it. A shared library returns the bytes as usual.
#include "parser/pg_tree.h"

#include <optional>
#include <utility>

namespace weir::parser {
namespace {

// What this thread's current parse leaves for its PgTree.
struct TreeCapture {
  std::optional<PgQuery__ParseResult> root; // the library has this one message on its stack
  void* context = nullptr;
};

TreeCapture& tree_capture() {
  thread_local TreeCapture capture;
  return capture;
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
void capture_context(void* context) noexcept __asm__("__wrap_pg_query_exit_memory_context");
// Weak, because a shared library need not export it.
[[gnu::weak]] void free_context(void* context) noexcept
    __asm__("__real_pg_query_exit_memory_context");

std::size_t skip_packed_size(const PgQuery__ParseResult* /*tree*/) noexcept {
  return 0;
}

std::size_t capture_tree(const PgQuery__ParseResult* tree, std::uint8_t* /*out*/) noexcept {
  tree_capture().root = *tree;
  return 0;
}

// Every call of the library makes its own context below the top one, and ends here.
void capture_context(void* context) noexcept {
  TreeCapture& capture = tree_capture();
  if (capture.root) {
    capture.context = context;
  } else {
    free_context(context);
  }
}

PgTree::PgTree(const std::string& text) {
  const PgQueryProtobufParseResult result = pg_query_parse_protobuf(text.c_str());
  const TreeCapture capture = std::exchange(tree_capture(), {});
  context_ = capture.context;
  if (result.error == nullptr) {
    if (context_ != nullptr) root_ = capture.root;
    tree_ = root_ ? &*root_ : unpack_tree(result.parse_tree, memory_);
  }
  pg_query_free_protobuf_parse_result(result);
}

PgTree::~PgTree() {
  if (context_ != nullptr) free_context(context_);
}

} // namespace weir::parser
