#include "parser/long_text.h"

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"
#include "parser/classify.h"
#include "parser/guess.h"

namespace weir::parser {
namespace {

// Bounds of what one text may cost.
constexpr std::size_t kMaxParsed = 4 * kMaxText; // bytes given to the parser
constexpr std::size_t kMaxStatements = 200;      // that are not alike
constexpr std::size_t kMaxRuns = 4000;
constexpr std::size_t kMaxNamesOfText = 300;

std::size_t count_names(const Statement& statement) {
  std::size_t count = 0;
  for (const auto list : kNameLists) count += (statement.*list).size();
  return count;
}

} // namespace

void LongText::feed(std::string_view bytes) {
  if (!unknown_) lexer_.feed(bytes);
}

void LongText::on_token(StreamToken token, std::string_view text) {
  if (unknown_) return;
  if (token == StreamToken::Symbol) {
    const char symbol = text.front();
    if (symbol == ';' && depth_ == 0) return end_statement(false);
    if (symbol == '(') ++depth_;
    if (symbol == ')' && depth_-- == 0) {
      unknown_ = true;
      return;
    }
  }
  if (token == StreamToken::Word && (!begun_ || creates_)) {
    creates_ = creates_ || is_same_word(text, "create");
    // BEGIN ATOMIC: semicolons are part of the statement.
    if (is_same_word(text, "atomic")) unknown_ = true;
  }
  begun_ = true;
  short_form_.on_token(token, text);
}

void LongText::end_statement(bool last) {
  const bool alone = last && facts_.statements.empty();
  if (begun_ && !last_form_.empty() && last_form_ == short_form_.text()) {
    ++facts_.runs.back().count;
  } else if (begun_) {
    last_form_.clear();
    // The text itself tells more, and the short form is more often in the cache.
    Statement statement = alone ? parsed() : Statement{};
    if (is_unclassified(statement)) statement = by_short_form();
    if (is_unclassified(statement) && !alone) statement = parsed();
    add(std::move(statement));
  }
  begun_ = creates_ = false;
  short_form_.clear();
  lexer_.restart_kept();
}

Statement LongText::by_short_form() {
  const std::string_view text = short_form_.text();
  Statement statement;
  if (!text.empty() && text.size() <= kMaxText && parsed_ <= kMaxParsed) {
    const std::uint64_t misses = cache_.counters().misses;
    statement = cache_.get(text)->facts.statements.front();
    if (cache_.counters().misses > misses) parsed_ += text.size();
  }
  if (!text.empty() && is_unclassified(statement)) statement = guess_code(text);
  if (!is_independent_of_values(statement)) return {};
  last_form_ = text;
  // The short form does not say which parameter is read.
  const auto reads_setting = [](const Name& name) { return name.name == "current_setting"; };
  if (std::ranges::any_of(statement.functions, reads_setting))
    statement.code.add(CustomSettings{.read = kAllSettings});
  // A PREPARE cannot be repeated from its short form. The rest would only keep it from merging.
  statement.argument.clear();
  statement.body = StatementKind::Unknown;
  statement.fields.clear();
  statement.temp_use = TempUse::Unclear;
  return statement;
}

// Without its comments it may not be long. Kind Unknown: it is, or is not understood.
Statement LongText::parsed() {
  std::string_view text = lexer_.kept();
  if (!lexer_.kept_whole() || parsed_ + text.size() > kMaxParsed) return {};
  parsed_ += text.size();
  if (text.ends_with(';')) text.remove_suffix(1);
  StatementFacts facts = classify(text);
  // What pgweir would have answered itself went to a server.
  if (facts.statements.size() != 1 || facts.statements.front().kind == StatementKind::PoolShow ||
      facts.statements.front().kind == StatementKind::Unknown)
    return {};
  facts.statements.front().fields.clear(); // so that it can be merged
  return std::move(facts.statements.front());
}

// Of these it does not matter which of them did what.
bool LongText::merges(const Statement& statement) {
  Statement plain = kind_and_names(statement);
  plain.now_like = statement.now_like;
  plain.row_locks = statement.row_locks;
  return plain == statement;
}

void LongText::add(Statement statement) {
  auto& list = facts_.statements;
  const bool merged = merges(statement);
  auto same = std::find_if(list.begin(), list.end(), [&](const Statement& other) {
    return merged ? other.kind == statement.kind && merges(other) : other == statement;
  });
  if (same == list.end()) {
    names_ += count_names(statement);
    list.push_back(std::move(statement));
    same = std::prev(list.end());
  } else if (merged) {
    const std::size_t known = count_names(*same);
    merge_code(statement, *same);
    names_ += count_names(*same) - known;
    same->row_locks = same->row_locks || statement.row_locks;
  }
  const auto index = static_cast<std::uint32_t>(same - list.begin());
  if (facts_.runs.empty() || facts_.runs.back().index != index) facts_.runs.push_back({index, 0});
  ++facts_.runs.back().count;
  unknown_ = is_unclassified(*same) || list.size() > kMaxStatements ||
             facts_.runs.size() > kMaxRuns || names_ > kMaxNamesOfText;
}

StatementFacts LongText::finish() {
  if (!unknown_) unknown_ = !lexer_.finish() || depth_ != 0;
  if (!unknown_) end_statement(true);
  if (unknown_ || facts_.statements.empty()) {
    facts_ = StatementFacts{};
    facts_.statements.emplace_back();
    if (!unknown_) facts_.statements.back().kind = StatementKind::Empty;
  }
  if (facts_.runs.size() == 1 && facts_.runs.front().count == 1) facts_.runs.clear();
  facts_.exact_text_only = true;
  return std::move(facts_);
}

} // namespace weir::parser
