// What the catalog says about each name, kept for the next new statement that has the same name.
// Facts change with the epoch and expire by whole seconds, so a judgement is kept only while both
// stay the same. A name that the catalog does not know is judged again each time.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <string>

#include "analysis/judge.h"
#include "child/routing/catalog_watch.h"
#include "common/shmem/catalog_facts.h"

namespace weir::child {

class CatalogJudgements {
public:
  struct Request {
    std::uint32_t context = 0; // equal only for equal inputs
    lb::ResolveInput input;
    std::uint32_t now = 0; // the catalog's
  };

  CatalogJudgements(const shmem::SharedCatalog& catalog, CatalogWatch& watch)
      : catalog_(catalog), watch_(watch) {}

  // As lb::resolve(). Adds the objects behind the names to `uses`.
  lb::Resolved resolve(const parser::StatementFacts& facts, const Request& request,
                       const lb::ObjectLists& policy, CatalogWatch::Uses& uses);
  // To be called when the policy has changed.
  void clear() { kept_.clear(); }

private:
  class Source;
  struct Kept {
    lb::Judgement judgement;
    CatalogWatch::Objects objects;
  };

  const shmem::SharedCatalog& catalog_;
  CatalogWatch& watch_;
  boost::unordered_flat_map<std::string, Kept> kept_; // by context, use and name
  std::string key_;
  std::uint64_t epoch_ = 0;
  std::uint32_t second_ = 0;
};

} // namespace weir::child
