#include "parser/facts_cache.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/random.h"
#include "parser/classify.h"
#include "parser/fingerprint.h"
#include "parser/hints.h"
#include "parser/lexical.h"
#include "parser/short_form.h"

namespace weir::parser {
namespace {

template <std::size_t kCount> std::uint64_t load(const char* from) {
  std::uint64_t word = 0;
  std::memcpy(&word, from, kCount);
  return word;
}

// Both halves of the product of two words.
std::uint64_t fold(std::uint64_t a, std::uint64_t b) {
  const unsigned __int128 product = static_cast<unsigned __int128>(a) * b;
  return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64U);
}

constexpr std::uint64_t kOdd1 = 0x9e3779b97f4a7c15ULL;
constexpr std::uint64_t kOdd2 = 0xd6e8feb86659fd93ULL;

// Is there anything that a client may vary?
bool has_literal(std::string_view text) {
  Lexer lexer(text);
  for (Token token = lexer.next(); token.kind != TokenKind::End; token = lexer.next()) {
    if (token.kind == TokenKind::Number || token.kind == TokenKind::String ||
        token.kind == TokenKind::Broken)
      return true;
  }
  return false;
}

// Such a statement never shares the facts of its skeleton. It is only a guess from the first bytes.
bool begins_like_set_or_savepoint(std::string_view text) {
  const std::string_view start = text.substr(0, 3);
  return is_same_word(start, "set") || is_same_word(start, "sav") || is_same_word(start, "rel");
}

std::size_t bytes_of(const std::vector<Name>& names) {
  std::size_t bytes = names.capacity() * sizeof(Name);
  for (const Name& name : names) bytes += name.name.capacity() + name.schema.capacity();
  return bytes;
}

std::shared_ptr<Entry> parse_entry(std::string_view text) {
  auto entry = std::make_shared<Entry>();
  entry->facts = classify(text);
  entry->digest = make_digest(text, entry->facts);
  return entry;
}

// For a text with a skeleton, so that none of its strings has a meaning of its own. Lists that
// vary in their length or their NULLs miss the cache each time, and a parse of the whole text would
// cost more than the server's work.
std::shared_ptr<Entry> parse_short_form(std::string_view text) {
  const std::string form = short_form(text);
  if (form.empty() || form.size() > text.size() / 2) return parse_entry(text);
  auto entry = std::make_shared<Entry>();
  StatementFacts& facts = entry->facts = classify(form);
  if (facts.exact_text_only || facts.statements.size() != 1 || facts.statements[0].guessed ||
      !is_independent_of_values(facts.statements[0]))
    return parse_entry(text);
  facts.hint = read_lead(text).hint;
  entry->digest = make_digest(text, facts);
  return entry;
}

} // namespace

std::size_t memory_of(const Entry& entry) {
  std::size_t bytes = sizeof(Entry) + entry.digest.text.capacity() +
                      entry.facts.statements.capacity() * sizeof(Statement);
  for (const Statement& statement : entry.facts.statements) {
    for (const auto list : kNameLists) bytes += bytes_of(statement.*list);
    bytes +=
        statement.identifier.capacity() + statement.argument.capacity() +
        statement.fields.capacity() * sizeof(std::uint32_t) +
        (statement.code.parameters().size() + statement.bound_sets.size()) * sizeof(SetConfigCall);
    for (const SetChange& change : statement.sets) {
      bytes += sizeof(SetChange) + change.parameter.capacity() + change.replay.capacity() +
               change.literal.capacity();
    }
  }
  return bytes;
}

// No factor is known outside, so that no text can make one zero and hide what stands before it.
FactsCache::Hash::Hash(std::uint64_t secret) : seed(secret), other(fold(secret, kOdd2)) {}

std::size_t FactsCache::Hash::operator()(std::string_view text) const {
  const char* at = text.data();
  std::size_t left = text.size();
  std::uint64_t hash = seed ^ (left * kOdd1);
  if (left > 32) {
    // Two chains, since each product waits for the one before it.
    std::uint64_t second = other;
    for (; left > 32; at += 32, left -= 32) {
      hash = fold(load<8>(at) ^ hash, load<8>(at + 8) ^ other);
      second = fold(load<8>(at + 16) ^ second, load<8>(at + 24) ^ seed);
    }
    hash ^= second;
  }
  for (; left >= 16; at += 16, left -= 16) hash = fold(load<8>(at) ^ hash, load<8>(at + 8) ^ other);
  if (left >= 8) {
    hash = fold(load<8>(at) ^ hash, load<8>(at + left - 8) ^ other);
  } else if (left >= 4) {
    hash = fold((load<4>(at) << 32U | load<4>(at + left - 4)) ^ hash, other);
  } else if (left > 0) {
    const std::uint64_t bytes =
        load<1>(at) << 16U | load<1>(at + left / 2) << 8U | load<1>(at + left - 1);
    hash = fold(bytes ^ hash, other);
  }
  return static_cast<std::size_t>(fold(hash ^ kOdd2, kOdd1));
}

FactsCache::Table::Table(std::size_t max_entries, std::size_t max_bytes, const Hash& hash)
    : max_entries_(max_entries), max_bytes_(max_bytes), index_(0, hash) {}

[[gnu::flatten]] const std::shared_ptr<const Entry>*
FactsCache::Table::find(std::string_view text) {
  const auto it = index_.find(text);
  if (it == index_.end()) return nullptr;
  if (it->second != lines_.begin()) lines_.splice(lines_.begin(), lines_, it->second);
  return &it->second->entry;
}

void FactsCache::Table::insert(std::string_view text, std::shared_ptr<const Entry> entry) {
  if (const auto it = index_.find(text); it != index_.end()) drop(it->second);
  constexpr std::size_t kOverhead = 96; // of the list's node and the index
  const std::size_t bytes = sizeof(Line) + kOverhead + text.size() + memory_of(*entry);
  if (bytes > max_bytes_ || max_entries_ == 0) return;
  lines_.push_front({std::string(text), std::move(entry), bytes});
  bytes_ += bytes;
  index_.emplace(std::string_view(lines_.front().text), lines_.begin());
  while (lines_.size() > max_entries_ || bytes_ > max_bytes_) drop(std::prev(lines_.end()));
}

void FactsCache::Table::drop(std::list<Line>::iterator line) {
  index_.erase(std::string_view(line->text));
  bytes_ -= line->bytes;
  lines_.erase(line);
}

FactsCache::FactsCache(std::size_t max_entries, std::size_t max_bytes)
    : hash_{secure_random_u64()}, exact_(max_entries, max_bytes, hash_),
      skeletons_(max_entries, max_bytes, hash_), hangs_on_literals_(std::make_shared<Entry>()) {}

bool FactsCache::seen_before(std::string_view text) {
  const std::uint64_t hash = hash_(text);
  return std::exchange(sighted_[hash % sighted_.size()], hash) == hash;
}

std::shared_ptr<const Entry> FactsCache::get_by_pattern(std::string_view text) {
  if (!values_.read(text)) return nullptr;
  std::shared_ptr<const Entry> parsed;
  const auto* pattern = exact_.find(values_.pattern());
  if (pattern == nullptr) {
    ++counters_.misses;
    parsed = parse_entry(values_.pattern());
    exact_.insert(values_.pattern(), parsed);
    pattern = &parsed;
  }
  const std::shared_ptr<Entry>& entry = filled_.take(*pattern);
  if (!values_.fill(entry->pattern->facts, entry->facts)) return nullptr;
  // Some frameworks use the same few names for all their savepoints.
  if (values_.has_only_names() && seen_before(text))
    exact_.insert(text, std::make_shared<Entry>(*entry));
  return entry;
}

std::shared_ptr<const Entry> FactsCache::get(std::string_view text) {
  if (text.size() > kMaxText) {
    ++counters_.misses;
    return parse_entry(text);
  }
  if (const auto* hit = exact_.find(text)) {
    ++counters_.exact;
    return *hit;
  }
  const bool tries_pattern_first = begins_like_set_or_savepoint(text);
  if (tries_pattern_first) {
    if (auto filled = get_by_pattern(text)) return filled;
  }
  const std::string_view key = skeleton(text, scratch_);
  const auto* hit = key.empty() ? nullptr : skeletons_.find(key);
  const bool marked = hit != nullptr && *hit == hangs_on_literals_;
  if (hit != nullptr && !marked) {
    ++counters_.skeletons;
    return *hit;
  }
  if (!tries_pattern_first) {
    if (auto filled = get_by_pattern(text)) return filled;
  }
  ++counters_.misses;
  auto entry =
      !key.empty() && text.size() > kSmallText ? parse_short_form(text) : parse_entry(text);
  if (!key.empty() && !entry->facts.exact_text_only) {
    skeletons_.insert(key, entry);
    return entry;
  }
  if (!key.empty() && !marked) skeletons_.insert(key, hangs_on_literals_);
  // A text with literals that can't be taken out may never come again.
  if (entry->facts.exact_text_only || !has_literal(text) || seen_before(text))
    exact_.insert(text, entry);
  return entry;
}

} // namespace weir::parser
