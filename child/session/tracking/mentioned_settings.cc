#include "child/session/tracking/mentioned_settings.h"

#include <algorithm>
#include <utility>

#include "child/protocol/small_map.h"
#include "common/base/ascii.h"
#include "common/wire/frontend.h"
#include "parser/lexical.h"
#include "parser/settings/setting_names.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxMentions = 200;

bool may_set_unseen(const lb::Effects& effects) {
  return !effects.unverified.empty() ||
         effects.code.has(parser::Effect::UnknownParameters, parser::Effect::OutlivesReset);
}

void add_functions(const parser::StatementFacts& facts, std::vector<parser::Name>& functions) {
  for (const parser::Statement& statement : facts.statements) {
    for (const parser::Name& name : statement.functions) {
      if (functions.size() <= kMaxMentions && std::ranges::count(functions, name) == 0)
        functions.push_back(name);
    }
  }
}

} // namespace

std::string_view text_to_run(const Batch& batch, const BatchItem& item) {
  if (item.what == Sent::Bind && item.statement != nullptr) return item.statement->text();
  return batch.query(item);
}

void MentionedSettings::Names::add(std::string name) {
  if (std::ranges::find(list, name) != list.end()) return;
  // Other bytes may be invalid in the encoding of the probe.
  if (list.size() < kMaxMentions && is_ascii(name)) return list.push_back(std::move(name));
  is_complete = false;
}

bool MentionedSettings::add(const Batch& batch, const RoutePlan& plan) {
  bool runs_code = false;
  std::vector<parser::Name> functions;
  for (const RoutePlan::Entry& entry : plan.entries) {
    for (const Resolution* text : {entry.text, entry.executed}) {
      if (text == nullptr || !may_set_unseen(text->effects)) continue;
      runs_code = true;
      add_functions(text->facts->facts, functions);
    }
  }
  add_messages(batch, runs_code);
  values_.is_complete &= functions.size() <= kMaxMentions;
  if (values_.is_complete) add_calls(batch, functions);
  return runs_code;
}

void MentionedSettings::add_messages(const Batch& batch, bool whole_values) {
  for (const BatchItem& item : batch.items) {
    if (batch.is_oversize(item)) {
      values_.is_complete &= !whole_values;
      continue;
    }
    const std::string_view text = text_to_run(batch, item);
    if (item.what == Sent::Bind) add_bound_values(batch.body(item), whole_values);
    add_sql(text);
    if (whole_values) add_strings(text);
  }
}

void MentionedSettings::add_calls(const Batch& batch, const std::vector<parser::Name>& functions) {
  if (functions.empty()) return;
  std::string texts;
  SmallMap<const char*, bool> seen;
  for (const BatchItem& item : batch.items) {
    const std::string_view text = text_to_run(batch, item);
    if (!text.empty() && !std::exchange(seen[text.data()], true)) (texts += text) += ';';
  }
  if (texts.empty()) return; // it only prepares, or continues a portal
  for (const parser::Name& function : functions) {
    if (std::ranges::count(computed_calls_, function) > 0) continue;
    const std::vector<std::string> names = parser::passed_names(texts, function.name);
    for (const std::string& name : names) add_value(name);
    values_.is_complete &= computed_calls_.size() < kMaxMentions;
    if (names.empty() && values_.is_complete) computed_calls_.push_back(function);
  }
}

void MentionedSettings::add_sql(std::string_view text) {
  for (std::string& name : parser::named_settings(text)) in_sql_.add(std::move(name));
}

void MentionedSettings::add_value(std::string_view value) {
  value = value.substr(0, value.find_first_of(" =")); // code may put SET before it
  if (parser::is_custom_setting_name(value)) values_.add(lower(value));
}

void MentionedSettings::add_strings(std::string_view text) {
  using parser::TokenKind;
  parser::Lexer lexer(text);
  for (parser::Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    if (token.kind != TokenKind::String) continue;
    const bool has_tags = token.text.starts_with('$');
    const std::size_t start = (has_tags ? token.text.find('$', 1) : token.text.find('\'')) + 1;
    add_value(token.text.substr(start, token.text.size() - start - (has_tags ? start : 1)));
  }
}

void MentionedSettings::add_bound_values(Bytes bind, bool whole_values) {
  const auto message = wire::parse_bind(bind);
  if (!message) return;
  wire::any_value(*message, [&](std::string_view value) {
    add_sql(value);
    if (whole_values) add_value(value);
    return false;
  });
}

void MentionedSettings::append_to(std::vector<std::string>& names) const {
  names.insert(names.end(), in_sql_.list.begin(), in_sql_.list.end());
  names.insert(names.end(), values_.list.begin(), values_.list.end());
}

} // namespace weir::child
