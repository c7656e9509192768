#include "common/shmem/catalog_facts_encoding.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <map>
#include <utility>

namespace weir::shmem {
namespace {

constexpr std::size_t kMaxUnmergedSchemas = 64;
constexpr std::size_t kMaxTextBytes = UINT16_MAX;

// The members in the order of their encoding. `Fact` is SchemaFact, or const SchemaFact.
template <typename Fact> auto flags_of(Fact& fact) {
  return std::array{&fact.plain,
                    &fact.plain_to_write,
                    &fact.builtin,
                    &fact.quiet,
                    &fact.late,
                    &fact.reads_itself,
                    &fact.writes_itself,
                    &fact.draws_nothing,
                    &fact.tells_time,
                    &fact.locks_late,
                    &fact.varies,
                    &fact.on_use.known,
                    &fact.on_use.reads_anywhere,
                    &fact.on_write.known,
                    &fact.on_write.reads_anywhere};
}
template <typename Fact> auto texts_of(Fact& fact) {
  return std::array{&fact.schema,
                    &fact.path_doubts,
                    &fact.row_functions,
                    &fact.cause,
                    &fact.on_use.parameters,
                    &fact.on_use.tables_read,
                    &fact.on_use.tables_written,
                    &fact.on_write.parameters,
                    &fact.on_write.tables_read,
                    &fact.on_write.tables_written,
                    &fact.on_use.locals,
                    &fact.on_use.custom,
                    &fact.on_write.custom};
}

} // namespace

// Schema names are copied byte by byte into words and read back as text.
static_assert(std::endian::native == std::endian::little);

void append_schemas(std::vector<std::uint64_t>& image, std::span<const SchemaFact> schemas) {
  image.push_back(schemas.size());
  WordWriter writer(image);
  for (const SchemaFact& fact : schemas) {
    unsigned flags = 0;
    for (const bool* flag : flags_of(fact)) flags = flags << 1U | (*flag ? 1U : 0U);
    writer.number(flags);
    for (const std::uint32_t effects : {fact.on_use.effects, fact.on_write.effects}) {
      writer.number(effects & 0xffffU);
      writer.number(effects >> 16U);
    }
    for (const std::string_view* text : texts_of(fact)) {
      writer.number(text->size());
      writer.text(*text);
    }
  }
}

std::optional<std::vector<SchemaFact>> read_schemas(std::span<const std::uint64_t> words) {
  if (words.empty()) return std::nullopt;
  const std::uint64_t count = words[0];
  std::string_view bytes(reinterpret_cast<const char*>(words.data() + 1), (words.size() - 1) * 8);
  if (count > bytes.size() / 4) return std::nullopt;
  bool whole = true;
  const auto take = [&](std::size_t size) {
    whole &= size <= bytes.size();
    const std::string_view taken = bytes.substr(0, size);
    bytes.remove_prefix(taken.size());
    return taken;
  };
  const auto number = [&] {
    std::uint16_t value = 0;
    const std::string_view two = take(sizeof value);
    std::memcpy(&value, two.data(), two.size());
    return value;
  };
  std::vector<SchemaFact> schemas(count);
  for (SchemaFact& fact : schemas) {
    const unsigned flags = number();
    std::size_t shift = flags_of(fact).size();
    for (bool* flag : flags_of(fact)) *flag = (flags >> --shift & 1U) != 0;
    for (std::uint32_t* effects : {&fact.on_use.effects, &fact.on_write.effects}) {
      *effects = number();
      *effects |= std::uint32_t{number()} << 16U;
    }
    for (std::string_view* text : texts_of(fact)) *text = take(number());
  }
  return whole ? std::optional(std::move(schemas)) : std::nullopt;
}

MergedSchemas::MergedSchemas(std::span<const SchemaFact> schemas) {
  if (schemas.size() <= kMaxUnmergedSchemas) {
    merged_.assign(schemas.begin(), schemas.end());
    return;
  }
  struct Group {
    std::size_t index = 0; // in `merged_`
    std::string* list = nullptr;
  };
  std::map<std::vector<std::uint64_t>, Group> groups; // by the encoded fact
  for (const SchemaFact& fact : schemas) {
    // Readers recognize the system schemas, and the empty name for any schema, by that name.
    if (fact.schema.empty() || fact.schema.starts_with("pg_") ||
        fact.schema == "information_schema") {
      merged_.push_back(fact);
      continue;
    }
    SchemaFact common = fact;
    common.schema = common.cause = {}; // a cause names its own schema, and only SHOW ROUTE uses it
    std::vector<std::uint64_t> encoded;
    append_schemas(encoded, {&common, 1});
    Group& group = groups[std::move(encoded)];
    if (group.list == nullptr || group.list->size() + fact.schema.size() >= kMaxTextBytes) {
      group = {merged_.size(), &lists_.emplace_back(1, kSchemaSeparator)};
      merged_.push_back(fact);
    }
    group.list->append(fact.schema).push_back(kSchemaSeparator);
    SchemaFact& entry = merged_[group.index];
    entry.schema = *group.list;
    if (entry.cause != fact.cause) entry.cause = {};
  }
}

bool MergedSchemas::fits(std::size_t max_schemas) const {
  return merged_.size() <= max_schemas && std::ranges::all_of(merged_, [](const SchemaFact& fact) {
           return std::ranges::all_of(texts_of(fact),
                                      [](auto* text) { return text->size() <= kMaxTextBytes; });
         });
}

} // namespace weir::shmem
