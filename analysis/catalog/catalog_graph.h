// Turns names into catalog facts, in rounds: each round requests the objects that the previous ones
// depend on. The caller runs the queries. Pure.
#pragma once

#include <list>

#include "analysis/catalog/reachability.h"
#include "analysis/resolve.h"
#include "common/shmem/views/catalog_view.h"

namespace weir::lb {

// Functions of these names stand for ObjectKind::EventTriggers and ObjectKind::AnyRelation. The
// first has no schemas if there is no event trigger.
inline constexpr std::string_view kEventTriggers = "";
inline constexpr std::string_view kAnyRelation = "(any relation)";

struct CatalogFact {
  Missing name;
  std::vector<shmem::SchemaFact> schemas;
  std::vector<std::string> dependencies; // see CatalogFacts::insert()
  std::string versions;                  // see encode_versions()
  std::list<std::string> texts;          // what the views in `schemas` point to
  std::size_t steps = 0;                 // objects visited for it: a measure of its cost

  CatalogFact() = default;
  CatalogFact(CatalogFact&&) = default;
  CatalogFact& operator=(CatalogFact&&) = default;
  CatalogFact(const CatalogFact&) = delete;
  CatalogFact& operator=(const CatalogFact&) = delete;
  ~CatalogFact() = default;
};

class CatalogGraph {
public:
  void want(const Missing& name);
  // Removes the names that can be answered, and returns their facts.
  std::vector<CatalogFact> take_facts();
  // What the next round must request, as of the last take_facts(). Empty if no name is left.
  const std::vector<CatalogRequest>& requests() const { return requests_; }
  // The result of the query for requests(), and that of a version_query() that ran before it.
  void add(std::vector<CatalogObject> objects, std::span<const std::int64_t> versions = {});
  const std::vector<Missing>& names() const { return names_; }

private:
  CatalogObjects catalog_;
  std::vector<Missing> names_;
  std::vector<CatalogRequest> requests_;
};

} // namespace weir::lb
