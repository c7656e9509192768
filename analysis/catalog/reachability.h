// Follows the dependencies of catalog objects and sums up what using them may do. Pure.
#pragma once

#include <map>
#include <set>

#include "analysis/catalog/catalog_query.h"
#include "analysis/table_set.h"

namespace weir::lb {

// The part of a database's catalog that has been read.
struct CatalogObjects {
  std::map<ObjectId, CatalogObject> by_id;
  // An entry for every answered request. It is empty if there is no such object.
  std::map<CatalogRequest, std::vector<ObjectId>> answers;
  std::map<CatalogRequest, std::int64_t> versions; // of those answers
};

struct Reachable {
  // Requests that must be answered first. Unless it is empty, the rest is incomplete.
  std::set<CatalogRequest> missing;

  // A name in a function's body depends on the caller's search path. These two hold on every path.
  bool plain = true;
  bool quiet = true;
  // The schemas that make it not plain if they are on the path, each with whether it stays quiet.
  std::map<std::string, bool> path_doubts;
  std::string cause; // the first other object that needs the primary

  // The rest holds for the worst path.
  parser::CodeEffects code;
  TableSet reads;
  TableSet writes;
  bool late_names = false;
  bool tells_time = false;
  bool locks_late = false; // see shmem::SchemaFact
  bool varies = false;
  bool reads_others = false; // it reads another relation or calls a user-defined function
  bool writes_others = false;
  std::set<std::string> row_functions;
  std::set<std::string> names;       // of all objects involved, also missing ones
  std::set<CatalogRequest> requests; // the answered ones that it has used
  std::size_t steps = 0;
};

Reachable reachable_from(const CatalogObjects& catalog, std::span<const ObjectId> roots);

} // namespace weir::lb
