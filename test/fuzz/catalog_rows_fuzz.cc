// Names of clients into the catalogue question, and rows of a server out of its answer.
// Input: fields separated by 0x1F, rows by 0x1E; the first row holds the names, each with its
// kind's letter in front.
#include <cstddef>
#include <cstdint>
#include <string>

#include "analysis/catalog/catalog_graph.h"
#include "analysis/catalog/object_version.h"
#include "analysis/catalog/quick_lookup.h"
#include "common/base/check.h"

namespace {

std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts(1);
  for (const char c : text) {
    if (c == separator) {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir;
  const auto lines = split(std::string(reinterpret_cast<const char*>(data), size), '\x1E');
  lb::CatalogGraph graph;
  for (const std::string& word : split(lines[0], '\x1F')) {
    const char kind = word.empty() ? 'r' : word[0];
    graph.want({static_cast<shmem::FactKind>(kind & 3), word.empty() ? "" : word.substr(1)});
  }
  graph.take_facts();
  const std::string question =
      lb::version_query(graph.requests()) + lb::catalog_query(graph.requests());
  WEIR_CHECK(question.find('\0') == std::string::npos);
  std::vector<lb::CatalogRow> rows;
  for (std::size_t i = 1; i < lines.size(); ++i) {
    lb::CatalogRow row;
    for (std::string& value : split(lines[i], '\x1F')) {
      if (value == "\\N") {
        row.emplace_back();
      } else {
        row.emplace_back(std::move(value));
      }
    }
    rows.push_back(std::move(row));
  }
  if (const auto facts = lb::parse_quick_rows(rows)) {
    for (const lb::CatalogFact& fact : *facts) WEIR_CHECK(!fact.schemas.empty());
  }
  // Every round gets the same rows, so the lookup must end by itself.
  const auto objects = lb::parse_catalog_rows(rows, lb::ObjectLists());
  while (objects && !graph.requests().empty()) {
    const auto versions = lb::parse_versions(rows, graph.requests().size());
    graph.add(*objects, versions.value_or(std::vector<std::int64_t>(graph.requests().size())));
    for (const lb::CatalogFact& fact : graph.take_facts()) {
      WEIR_CHECK(lb::encode_versions(lb::decode_versions(fact.versions)) == fact.versions);
      for (const shmem::SchemaFact& one : fact.schemas) WEIR_CHECK(one.quiet || !one.plain);
    }
  }
  return 0;
}
