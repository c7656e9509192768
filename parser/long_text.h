// What a text that is too long to be parsed does: it is looked at while it streams by. Each of its
// statements is parsed in its short form (short_form.h), or without its comments if its values
// matter and it is short. The facts serve to find out what the text may have done to its session;
// they are not good enough to send it to a standby, and are marked so. Unknown where it could be
// anything.
//
// Valid with standard_conforming_strings on and an encoding in which no byte of a longer character
// looks like ASCII.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "parser/facts_cache.h"
#include "parser/short_form.h"
#include "parser/stream_lexer.h"

namespace weir::parser {

// Not even its names are known.
inline bool is_unclassified(const Statement& statement) {
  return statement.kind == StatementKind::Unknown && !statement.guessed;
}

class LongText final : private StreamSink {
public:
  // The short forms are parsed through CACHE.
  explicit LongText(FactsCache& cache) : cache_(cache), lexer_(*this) {}
  LongText(const LongText&) = delete;
  LongText& operator=(const LongText&) = delete;

  // The next bytes of the text, which may be cut anywhere.
  void feed(std::string_view bytes);
  // The facts, once all bytes were fed: those of all statements in the order in which they
  // complete, or a single one that is_unclassified(), or Empty.
  StatementFacts finish();

private:
  void on_token(StreamToken token, std::string_view text) override;
  void end_statement(bool last);
  Statement parsed();
  Statement by_short_form();
  void add(Statement statement);
  static bool merges(const Statement& statement);

  FactsCache& cache_;
  StreamLexer lexer_;
  ShortForm short_form_;   // of the statement that is read
  std::string last_form_;  // of the statement before, if that has given its facts
  bool begun_ = false;     // it has a token
  bool creates_ = false;   // ... and CREATE is its first
  std::size_t depth_ = 0;  // of parentheses
  std::size_t parsed_ = 0; // bytes that the parser has seen
  std::size_t names_ = 0;
  bool unknown_ = false;
  StatementFacts facts_;
};

} // namespace weir::parser
