#include "parser/digest.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "common/base/ascii.h"
#include "parser/lexical.h"

namespace weir::parser {
namespace {

// A token of the digest.
struct Piece {
  enum class Kind : std::uint8_t { Word, Name, Symbol, Value, More };
  Kind kind = Kind::Symbol;
  std::string_view text; // empty for Value and More
  bool spaced = false;   // white space or a comment precedes it
  bool quoted = false;   // a Value that was a string

  bool is(char symbol) const { return kind == Kind::Symbol && text.front() == symbol; }
  // With the lengths known, most words take one comparison.
  template <std::size_t... kSizes> bool is_word(const char (&... words)[kSizes]) const {
    return kind == Kind::Word &&
           ((text.size() == kSizes - 1 && is_same_word(text, {words, kSizes - 1})) || ...);
  }
  bool matches(const Piece& other) const { return kind == other.kind && text == other.text; }
};
using Pieces = std::vector<Piece>;
constexpr std::size_t kUsualPieces = 32;

bool ends_operand(const Piece& piece) {
  if (piece.kind == Piece::Kind::Symbol) return piece.is(')') || piece.is(']');
  return !piece.is_word("select", "where", "and", "or", "between", "when", "then", "else", "to");
}

// Turns tokens into pieces, and shortens lists as they grow.
class DigestBuilder {
public:
  DigestBuilder() { pieces_.reserve(kUsualPieces); }

  void add(const Token& token) {
    switch (token.kind) {
    case TokenKind::Blank:
    case TokenKind::Comment: spaced_ = true; return;
    case TokenKind::Word: return add_word({Piece::Kind::Word, token.text});
    case TokenKind::Name: return add_word({Piece::Kind::Name, token.text});
    case TokenKind::Symbol: return add_symbol(token.text);
    case TokenKind::Number: return add_number();
    case TokenKind::Parameter: return add_value(false);
    default: return add_value(true);
    }
  }

  Pieces finish() {
    while (ends_with(';')) pieces_.pop_back();
    return std::move(pieces_);
  }

private:
  std::span<const Piece> statement() const { return std::span(pieces_).subspan(start_); }
  bool ends_with(char symbol) const { return !pieces_.empty() && pieces_.back().is(symbol); }
  bool ends_with_value() const {
    return !pieces_.empty() && pieces_.back().kind == Piece::Kind::Value;
  }
  void push(Piece piece) {
    piece.spaced = std::exchange(spaced_, false);
    pieces_.push_back(piece);
  }

  // Drivers and frameworks generate these names, so each would be a statement of its own.
  bool is_generated_name(const Piece& word) const {
    if (statement().empty()) return false;
    const Piece& verb = statement().front();
    if (verb.is_word("savepoint", "release", "deallocate", "close", "rollback"))
      return !word.is_word("savepoint", "prepare", "prepared", "all", "to", "work", "transaction",
                           "and", "no", "chain");
    if (verb.is_word("fetch", "move"))
      return !word.is_word("next", "prior", "first", "last", "absolute", "relative", "all",
                           "forward", "backward", "from", "in");
    return verb.is_word("declare") && statement().size() == 1;
  }

  bool is_constant(const Piece& word) const {
    if (!word.is_word("true", "false", "null") || pieces_.empty()) return false;
    return !pieces_.back().is_word("is", "not");
  }

  void add_word(const Piece& word) {
    // The lexer splits numbers such as 0x1F and 1_000.
    if (ends_with_value() && !spaced_ && !pieces_.back().quoted && word.kind == Piece::Kind::Word)
      return;
    if (in_set_value_ || is_constant(word) || is_generated_name(word)) return add_value(false);
    push(word);
    if (word.is_word("to")) on_assignment();
  }

  // The value of SET needs no quotes.
  void on_assignment() {
    const std::span<const Piece> pieces = statement();
    // As in ALTER ROLE r SET a.b = value.
    std::size_t name = pieces.size() - std::min<std::size_t>(pieces.size(), 2);
    while (name >= 2 && pieces[name - 1].is('.')) name -= 2;
    const bool is_clause =
        pieces.front().is_word("alter", "create") && name > 0 && pieces[name - 1].is_word("set");
    in_set_value_ |= pieces.front().is_word("set") || is_clause;
  }

  void add_symbol(std::string_view symbol) {
    push({Piece::Kind::Symbol, symbol});
    if (symbol == "=") on_assignment();
    if (symbol == ")") fold_row();
    if (symbol != ";") return;
    start_ = pieces_.size();
    in_set_value_ = false;
  }

  void add_number() {
    const auto take_prefix = [this] {
      spaced_ = pieces_.back().spaced;
      pieces_.pop_back();
    };
    if (ends_with('.') && !spaced_) take_prefix();
    const std::size_t size = pieces_.size();
    if (ends_with('-') && (size == 1 || !ends_operand(pieces_[size - 2]))) take_prefix();
    add_value(false);
  }

  void add_value(bool quoted) {
    // A string may continue on the next line, and 1_000.5 has several parts.
    if (ends_with_value() && (quoted ? pieces_.back().quoted : !spaced_)) return;
    if (continues_list()) {
      spaced_ = false;
      return pieces_.pop_back();
    }
    const bool begins_list = opens_list();
    push({.kind = Piece::Kind::Value, .text = {}, .quoted = quoted});
    if (begins_list) pieces_.push_back({Piece::Kind::More, {}});
  }

  bool opens_list() const {
    const std::size_t size = pieces_.size();
    return size >= 2 && ((ends_with('(') && pieces_[size - 2].is_word("in")) ||
                         (ends_with('[') && pieces_[size - 2].is_word("array")));
  }
  bool continues_list() const {
    const std::size_t size = pieces_.size();
    return size >= 3 && ends_with(',') && pieces_[size - 2].kind == Piece::Kind::More &&
           pieces_[size - 3].kind == Piece::Kind::Value;
  }

  // Drops a row of VALUES or of an IN list that repeats the one before it.
  void fold_row() {
    constexpr std::size_t kMaxRow = 2000; // bounds the work for deeply nested parentheses
    const std::size_t size = pieces_.size();
    std::size_t length = 0;
    for (int depth = 0; length < std::min(size, kMaxRow);) {
      const Piece& piece = pieces_[size - ++length];
      depth += static_cast<int>(piece.is(')')) - static_cast<int>(piece.is('('));
      if (depth == 0) break;
    }
    if (size < (2 * length) + 2 || !pieces_[size - length - 1].is(',')) return;
    const std::span row = std::span(pieces_).last(length);
    const std::span before = std::span(pieces_).subspan(size - (2 * length) - 1, length);
    const Piece& opener = pieces_[size - (2 * length) - 2];
    const bool in_list = opener.is_word("values") || opener.is('(');
    if (!in_list || !std::ranges::equal(row, before, &Piece::matches)) return;
    pieces_.resize(size - length - 1);
    start_ = std::min(start_, pieces_.size()); // the row may have had a semicolon
  }

  Pieces pieces_;
  std::size_t start_ = 0; // of the current statement
  bool spaced_ = false;
  bool in_set_value_ = false;
};

// FNV-1a.
class Fingerprint {
public:
  void add(char byte) { hash_ = (hash_ ^ static_cast<unsigned char>(byte)) * 0x100000001b3ULL; }
  std::uint64_t value() const { return hash_ != 0 ? hash_ : 1; }

private:
  std::uint64_t hash_ = 0xcbf29ce484222325ULL;
};

std::uint64_t fingerprint_of(const Pieces& pieces) {
  Fingerprint hash;
  for (const Piece& piece : pieces) {
    hash.add(static_cast<char>(piece.kind));
    for (const char c : piece.text) hash.add(piece.kind == Piece::Kind::Word ? lower(c) : c);
  }
  return hash.value();
}

bool is_continuation_byte(char c) {
  return (static_cast<unsigned char>(c) & 0xc0U) == 0x80U;
}

// The tables and conditions of a long statement are near its end, after the list of columns.
std::string displayed_text(std::string text) {
  constexpr std::string_view kGap = " ... ";
  constexpr std::size_t kHead = 300;
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, '?');
  if (text.size() <= kMaxDigestText) return text;
  std::size_t head = kHead;
  std::size_t tail = text.size() - (kMaxDigestText - kHead - kGap.size());
  while (head > 0 && is_continuation_byte(text[head])) --head;
  while (tail < text.size() && is_continuation_byte(text[tail])) ++tail;
  return text.substr(0, head).append(kGap).append(text, tail);
}

// In a text that the parser rejects, any token after this one may be a mistyped secret.
bool may_precede_secret(const Piece* previous, const Piece& piece) {
  if (piece.quoted || piece.is_word("password", "identified", "options", "connection")) return true;
  const bool is_first = previous == nullptr || previous->is(';');
  if (is_first) return piece.is_word("set");
  // A pasted URI or shell assignment.
  if (piece.is('/') && previous->is(':')) return true;
  if (piece.is('=') && lower(previous->text).ends_with("password")) return true;
  return previous->is_word("alter", "create") &&
         piece.is_word("role", "user", "group", "database", "system", "server", "subscription");
}

std::string render_pieces(const Pieces& pieces, bool is_rejected) {
  const Piece* previous = nullptr;
  std::string text;
  std::size_t size = 0;
  for (const Piece& piece : pieces) size += (piece.text.empty() ? 5 : piece.text.size()) + 1;
  text.reserve(size);
  int values = 0;
  for (const Piece& piece : pieces) {
    // Dropping a token must not join its neighbors.
    const bool joins = piece.kind != Piece::Kind::Symbol && piece.kind != Piece::Kind::More &&
                       !text.empty() && is_word_part(text.back());
    if (!text.empty() && (piece.spaced || joins)) text += ' ';
    text += piece.text;
    if (piece.kind == Piece::Kind::More) text += ", ...";
    if (piece.kind == Piece::Kind::Value) (text += '$') += fmt::format_int(++values).c_str();
    if (is_rejected && may_precede_secret(std::exchange(previous, &piece), piece))
      return text + " ...";
  }
  return text;
}

std::string_view verb_of(StatementKind kind) {
  switch (kind) {
  case StatementKind::Select: return "SELECT";
  case StatementKind::Insert: return "INSERT";
  case StatementKind::Update: return "UPDATE";
  case StatementKind::Delete: return "DELETE";
  case StatementKind::Merge: return "MERGE";
  default: return "statement";
  }
}

} // namespace

Digest make_digest(std::string_view text, const StatementFacts& facts) {
  DigestBuilder builder;
  Lexer lexer(text);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next())
    builder.add(token);
  const Pieces pieces = builder.finish();
  const bool rejected =
      std::ranges::count(facts.statements, StatementKind::Unknown, &Statement::kind) > 0;
  std::string shown = displayed_text(render_pieces(pieces, rejected));
  // A rejected text can have the same tokens as a valid one, such as an unterminated string.
  if (rejected) return {describe_as(shown).fingerprint, std::move(shown)};
  return {fingerprint_of(pieces), std::move(shown)};
}

Digest describe_long(const Statement& statement) {
  const std::vector<Name>& tables =
      statement.written_relations.empty() ? statement.relations : statement.written_relations;
  std::string names;
  for (const Name& table : tables) (names += names.empty() ? " on " : ", ") += table.name;
  return describe_as(fmt::format("{} of more than 64 kB{}", verb_of(statement.kind), names));
}

Digest describe_as(std::string_view description) {
  Fingerprint hash;
  for (const char c : description) hash.add(c);
  return {hash.value(), displayed_text(fmt::format("({})", description))};
}

} // namespace weir::parser
