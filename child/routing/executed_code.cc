#include "child/routing/executed_code.h"

#include "child/routing/code_words.h"
#include "child/routing/executed_text.h"
#include "child/routing/reached_code.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxWords = 1000;
// Marks a word from an argument. It counts as a name only if the code executes its arguments.
constexpr char kGiven = '\'';

void add_given_words(std::string_view text, std::set<std::string>& out) {
  if (out.size() > 2 * kMaxWords) return; // too many to be looked up: see add_text()
  std::set<std::string> words;
  add_words(text, words);
  for (const std::string& word : words) out.insert(kGiven + word);
}

// False if there are none.
bool take_given_words(std::set<std::string>& words) {
  std::set<std::string> given;
  for (auto it = words.begin(); it != words.end();) {
    if (it->front() != kGiven) {
      ++it;
      continue;
    }
    given.insert(it->substr(1));
    it = words.erase(it);
  }
  const std::size_t before = words.size();
  words.merge(given);
  return words.size() > before;
}

} // namespace

std::string ExecutedCode::names() const {
  std::string text;
  for (const std::string& word : words_) {
    if (word.front() != kGiven) (text += text.empty() ? "" : " ") += word;
  }
  return text;
}

void ExecutedCode::add_text(std::string_view text, const parser::StatementFacts& facts) {
  definitions_.reset();
  add_traces(text, std::ranges::all_of(facts.statements, names_tell_all) ? arguments_ : own_);
  add_given_words(text, words_);
  arguments_.composed = arguments_.composed || !gives_constants_only(text);
  const auto too_many = [this] {
    return std::cmp_greater(
        std::ranges::count_if(words_, [](auto& word) { return word.front() != kGiven; }),
        kMaxWords);
  };
  if (too_many()) {
    own_.unclear_names = own_.unseen = true; // bounds the memory: nothing more is recorded
    return;
  }
  for (const parser::Statement& statement : facts.statements) add_names(text, statement);
  own_.unclear_names |= too_many();
  arguments_.bound_names |= words_.size() > 2 * kMaxWords;
}

void ExecutedCode::add_names(std::string_view text, const parser::Statement& statement) {
  // In a DO block, $1 comes from a USING clause.
  own_.unclear_names |= statement.kind == parser::StatementKind::Do && own_.bound_names;
  own_.unclear_names |= text.empty() && (!tells_names(statement) || statement.opaque_effects);
  for (const parser::Name& table : statement.written_relations)
    own_.quiet &= table.name != "pg_settings";
  if (tells_names(statement)) return add_code_words(statement, words_);
  add_words(text, words_);
  if (statement.kind == parser::StatementKind::Ddl) words_.insert("pg_event_trigger");
}

void ExecutedCode::add_batch(const Batch& batch, const RoutePlan& plan, bool scanned) {
  own_.unclear_names |= batch.calls_unknown();
  const PreparedStatement* last = nullptr;
  for (const BatchItem& item :
       std::span(batch.items).first(batch.items.size() - std::size_t{scanned})) {
    const FactsPtr& facts = item.text_facts();
    if (facts == nullptr || (last != nullptr && item.statement.get() == last)) continue;
    last = item.statement.get();
    const std::string_view text = last != nullptr ? last->text() : batch.query(item);
    if (plan.any([&](auto& one) { return one.text->facts == facts && may_run_code(*one.text); }))
      add_text(text, facts->facts);
    if (own_.bound_names) add_dotted_names(batch.query(item), own_.parameters);
  }
  for (const RoutePlan::Entry& entry : plan.entries) add_execute(batch, entry);
  for (const BatchItem& item : batch.items) add_bind(batch, item);
}

void ExecutedCode::add_execute(const Batch& batch, const RoutePlan::Entry& entry) {
  if (entry.executed == nullptr || !may_run_code(*entry.executed)) return;
  const parser::StatementFacts& facts = entry.executed->facts->facts;
  arguments_.composed = true;
  add_text(entry.prepared->by_sql ? std::string_view(facts.statements.front().argument)
                                  : entry.prepared->text(),
           facts);
  const std::string_view query = batch.query(batch.items.front());
  if (query.empty()) return;
  add_dotted_names(query, own_.parameters);
  add_given_words(query, words_);
  own_.unclear_names |= own_.bound_names && !gives_constants_only(query);
}

void ExecutedCode::add_bind(const Batch& batch, const BatchItem& item) {
  if (item.what != Sent::Bind) return;
  if (batch.is_oversize(item)) {
    arguments_.unclear_names = true;
    own_.unclear_names |= own_.bound_names;
    return;
  }
  wire::any_value(*wire::parse_bind(batch.body(item)), [this](std::string_view value) {
    if (own_.bound_names) add_dotted_names(value, own_.parameters);
    add_traces(value, arguments_);
    add_given_words(value, words_);
    return false;
  });
}

std::optional<CodeTraces> ExecutedCode::traces(const Lookup& lookup) {
  for (;; definitions_.reset()) {
    CodeTraces all = own_;
    all.bound_names = false;
    if (const std::string called = names(); !called.empty()) {
      const CodeTraces* known = definitions_ ? &*definitions_ : lookup(called);
      if (known == nullptr) return std::nullopt;
      if (!definitions_) definitions_ = *known;
      add_all(*known, all);
    }
    const bool runs_arguments = all.runs_texts && (all.runs_given || own_.runs_texts);
    const bool new_names = (all.any_relation && words_.emplace(kAnyRelation).second) ||
                           (runs_arguments && take_given_words(words_));
    if (!new_names) return with_arguments(std::move(all));
  }
}

CodeTraces ExecutedCode::with_arguments(CodeTraces traces) const {
  if (!traces.runs_texts) return traces;
  const bool unclear = traces.unclear_names || arguments_.bound_names ||
                       (traces.runs_given &&
                        (arguments_.composed || arguments_.runs_given || arguments_.unclear_names));
  add_all(arguments_, traces);
  traces.unclear_names = unclear;
  return traces;
}

bool ExecutedCode::may_outlive_reset(const Lookup& lookup, bool if_unknown) const {
  const auto outlives = [this](const CodeTraces& code) {
    return code.unseen || (code.runs_texts && arguments_.unseen);
  };
  if (outlives(own_)) return true;
  const std::string called = names();
  if (called.empty()) return false;
  const CodeTraces* known = definitions_ ? &*definitions_ : lookup(called);
  return known != nullptr ? outlives(*known) : if_unknown;
}

} // namespace weir::child
