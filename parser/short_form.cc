#include "parser/short_form.h"

#include <algorithm>
#include <initializer_list>

#include "common/base/ascii.h"

namespace weir::parser {
namespace {

// What one statement may cost.
constexpr std::size_t kMaxShortForm = 512U << 10U;
constexpr std::size_t kMaxOpenBrackets = 2000;
constexpr std::size_t kMaxSeenItems = 2000;
constexpr std::size_t kMaxSeenItemSize = 1024;

} // namespace

void ShortForm::clear() {
  text_.clear();
  open_.assign(1, {});
  seen_items_.clear();
  value_end_ = table_start_ = 0;
  has_failed_ = false;
}

void ShortForm::on_token(StreamToken token, std::string_view text) {
  if (has_failed_) return;
  switch (token) {
  case StreamToken::Symbol: add_symbol(text.front()); break;
  case StreamToken::Number: add_value("1 "); break;
  case StreamToken::Parameter: add_value("$1 "); break;
  case StreamToken::String: add_value("'1' "); break;
  case StreamToken::Word: add_word(text); break;
  case StreamToken::Operator: append(text, " "); break;
  case StreamToken::Name:
    text_.push_back('"');
    for (const char c : text) append({&c, 1}, c == '"' ? "\"" : "");
    append("\" ");
    break;
  case StreamToken::EscapedName: has_failed_ = true; break;
  }
  has_failed_ |= text_.size() > kMaxShortForm;
}

// The pieces are too short for memcpy() to pay.
void ShortForm::append(std::string_view text, std::string_view end) {
  for (const char c : text) text_.push_back(c);
  for (const char c : end) text_.push_back(c);
}

void ShortForm::add_value(std::string_view placeholder) {
  append(placeholder);
  value_end_ = text_.size();
}

void ShortForm::add_word(std::string_view word) {
  const auto is = [word](std::initializer_list<std::string_view> keywords) {
    return std::ranges::any_of(keywords, [word](auto one) { return is_same_word(word, one); });
  };
  if (is({"and"})) end_item(And);
  if (is({"or"})) end_item(Or);
  if (is({"when"})) end_item(When);
  if (is({"union"})) end_item(Union);
  append(word, " ");
  if (is({"null", "true", "false", "default"})) value_end_ = text_.size();
  if (is({"from", "using"})) open_.back().lists_tables = true;
  if (is({"from", "using", "join", "table", "into", "update"})) table_start_ = text_.size();
}

// No blank follows a symbol, so that ".5", "::" and ":=" stay whole.
void ShortForm::add_symbol(char symbol) {
  if (symbol == ',') end_item(Comma);
  text_.push_back(symbol);
  if (symbol == ',' && open_.back().lists_tables) table_start_ = text_.size();
  if (symbol == '(' || symbol == '[') {
    open_.emplace_back();
    has_failed_ = open_.size() > kMaxOpenBrackets;
  } else if (symbol == ')' || symbol == ']') {
    if (open_.size() > 1) open_.pop_back();
    if (symbol == ')') value_end_ = text_.size();
  }
}

bool ShortForm::is_redundant(const Items& items) {
  const std::string_view text(text_.data(), text_.size());
  const std::string_view item = text.substr(items.current);
  if (items.previous != 0 && item == text.substr(items.previous, items.current - items.previous))
    return true;
  const bool means_the_same_anywhere = value_end_ > items.current && table_start_ <= items.current;
  if (!means_the_same_anywhere || item.size() > kMaxSeenItemSize) return false;
  if (seen_items_.contains(item)) return true;
  if (seen_items_.size() < kMaxSeenItems) seen_items_.emplace(item);
  return false;
}

void ShortForm::end_item(Separator separator) {
  Items& items = open_.back().items[separator];
  if (items.current == 0 || !is_redundant(items)) {
    items = {items.current, text_.size()};
    return;
  }
  // The next item takes its place. Other separators inside it are gone too.
  const std::size_t end = items.current;
  text_.resize(end);
  for (Items& other : open_.back().items) {
    if (other.current > end) other = {};
  }
  value_end_ = std::min(value_end_, end);
  table_start_ = std::min(table_start_, end);
}

std::string short_form(std::string_view text) {
  ShortForm form;
  StreamLexer lexer(form);
  lexer.feed(text);
  return std::string(lexer.finish() ? form.text() : std::string_view());
}

bool is_independent_of_values(const Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge:
  case StatementKind::CopyOut:
  case StatementKind::CopyOther:
  case StatementKind::Prepare: break;
  case StatementKind::Unknown:
    if (statement.guessed) break;
    return false;
  default: return false;
  }
  // A call of set_config() gives `sets` or `opaque_effects`.
  return statement.sets.empty() && !statement.opaque_effects && !statement.select_into &&
         !statement.mentions_temp;
}

} // namespace weir::parser
