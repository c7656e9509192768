// Facts of a text (parsed once, cached) and what the catalogue makes of them in a session's
// context, remembered until the catalogue's epoch changes: a repeated statement costs two look-ups.
#pragma once

#include <boost/container_hash/hash.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "analysis/effects.h"
#include "analysis/prepared_use.h"
#include "analysis/resolve.h"
#include "analysis/sequence_use.h"
#include "child/protocol/prepared.h"
#include "child/routing/action.h"
#include "child/routing/catalog_judgements.h"
#include "child/routing/catalog_watch.h"
#include "child/routing/recent_tables.h"
#include "child/runtime/runtime.h"
#include "common/shmem/catalog_facts.h"
#include "lb/target.h"
#include "parser/facts_cache.h"
#include "parser/settings/bound_set_cache.h"

namespace weir::shmem {
struct Obstacle;
}

namespace weir::child {

class CatalogLookup;

// What names mean depends on these; interned, since most sessions share them.
using ContextId = std::uint32_t;
struct NameContext {
  std::string database;
  std::vector<std::string> search_path;
  bool search_path_known = false;
  bool foreign_encoding = false;
  bool operator==(const NameContext&) const = default;
  friend std::size_t hash_value(const NameContext& context) {
    return boost::hash_value(std::tie(context.database, context.search_path));
  }
};

struct Resolution {
  FactsPtr facts;
  lb::Resolved resolved;
  lb::Effects effects;
  lb::SequenceUse sequences; // if what an EXECUTE runs is not known, and ...
  lb::SequenceUse sequences_told;
  lb::PreparedUse prepared = lb::PreparedUse::Code;
  TableKeys reads;
  TableKeys writes;
  CatalogWatch::Uses uses;
  std::uint32_t at = 0; // seconds of the loop's clock when the catalogue was asked
  // One read that does nothing to its session, nor hangs on it: where it goes if the session has
  // nothing of its own.
  std::optional<lb::Target> plain;
  Action action = Action::General;
  lb::Cacheability cacheability;
  // Why it needs the primary even in a fresh session, if it does.
  std::optional<lb::Reason> own_reason;
  std::shared_ptr<const shmem::Obstacle> obstacle; // the object behind that reason, if any
};

class Resolver {
public:
  Resolver(Runtime& runtime, CatalogLookup& lookup);

  FactsPtr facts(std::string_view text) { return cache_.get(text); }
  // The facts of a text that may not be looked at (too large, unsafe encoding).
  const FactsPtr& unclassified() const { return unclassified_; }
  // Those of a statement of pgweir's own that means the same however the session has its texts
  // read; null: it is none.
  static FactsPtr own_command(std::string_view text);
  // For a text whose strings cannot be delimited with certainty.
  static FactsPtr guessed_facts(std::string_view text);
  // An entry with these FACTS of a text that was too long to be kept; shared if they are names
  // only.
  FactsPtr long_facts(parser::StatementFacts facts);
  parser::FactsCache& facts_cache() { return cache_; }
  // See BoundSetCache::get().
  FactsPtr bound_facts(const FactsPtr& select, std::span<const parser::BoundValue> values) {
    return bound_sets_.get(select, values);
  }
  ContextId context(NameContext context);
  const NameContext& context_of(ContextId id) const { return contexts_[id]; }
  CatalogWatch::Database& watched(ContextId id) const { return *watched_[id]; }
  // As lb::resolve() takes it; lives until the next call of context().
  lb::ResolveInput input(ContextId context) const;
  // To be called before the texts of a batch are resolved: drops what a change of the catalogue has
  // made doubtful.
  void refresh();
  // The catalog's epoch at the last refresh(). Resolutions are no older than that.
  std::uint64_t epoch() const { return epoch_; }
  // Lives until the end of this turn of the event loop; unknown names are asked for, old answers
  // asked again. The result's facts may lack the values that the text gives to custom parameters,
  // and the names of its savepoints.
  const Resolution& resolve(const FactsPtr& text, ContextId context);
  // For facts that no other text will have: lives until the next call.
  const Resolution& resolve_once(const FactsPtr& facts, ContextId context);
  lb::Verified verify(const lb::Unverified& use, ContextId context);
  // False if the catalog is known to have no permanent relation with that name in any schema.
  bool may_have_relation(std::string_view name, ContextId context);
  // Something passed that may have changed the catalogue.
  void catalog_changed();
  void forget();
  const shmem::SharedCatalog& catalog() const { return catalog_; }
  // A statement has had Effect::FoldsSetting, so one that is being looked up again may have it.
  bool has_seen_folding() const { return has_seen_folding_; }

private:
  struct Key {
    const void* facts;
    ContextId context;
    bool operator==(const Key&) const = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const {
      return std::hash<const void*>()(key.facts) * 31 + key.context;
    }
  };
  void fill(Resolution& resolution, ContextId context);
  bool expired(const Resolution& resolution) const;

  Runtime& runtime_;
  CatalogLookup& lookup_;
  parser::FactsCache cache_;
  parser::BoundSetCache bound_sets_;
  FactsPtr unclassified_;
  std::map<std::string, FactsPtr> long_facts_; // by kind and names
  std::vector<NameContext> contexts_;
  std::vector<CatalogWatch::Database*> watched_; // by context
  boost::unordered_flat_map<NameContext, ContextId> context_ids_;
  boost::unordered_flat_map<Key, std::unique_ptr<Resolution>, KeyHash> resolutions_;
  // Several steps of one request ask for the same.
  struct {
    Key key{};
    Monotonic at{};
    const Resolution* resolution = nullptr;
  } last_;
  std::size_t facts_memory_ = 0; // kept alive by resolutions_
  Resolution once_;
  std::uint64_t epoch_ = 0;
  shmem::SharedCatalog catalog_;
  CatalogJudgements judgements_;
  bool has_seen_folding_ = false;
};

} // namespace weir::child
