// A digest is bounded and printable, and does not depend on what a statement's strings contain.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "parser/digest.h"
#include "parser/lexical.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::parser;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const Digest digest = make_digest(text, {});
  if (digest.fingerprint == 0 || digest.text.size() > kMaxDigestText) std::abort();
  if (std::ranges::any_of(digest.text, [](unsigned char c) { return c < ' '; })) std::abort();

  std::string other;
  Lexer lexer(text);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    other += token.text;
    if (token.kind == TokenKind::String && token.text.back() == '\'')
      other.insert(other.size() - 1, "changed");
  }
  const Digest changed = make_digest(other, {});
  if (changed.fingerprint != digest.fingerprint || changed.text != digest.text) std::abort();
  return 0;
}
