#include "child/routing/resolver.h"

#include <algorithm>

#include "child/routing/catalog_lookup.h"
#include "child/routing/statement_cause.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"
#include "lb/route.h"
#include "parser/guess.h"
#include "parser/long_text.h"
#include "parser/own_command.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxResolutions = 20000;
constexpr std::size_t kMaxFactsMemory = 24U << 20U;
constexpr std::size_t kMaxContexts = 50000; // 10,000 tenants with several paths each
constexpr std::size_t kMaxLongFacts = 1000;

std::shared_ptr<parser::Entry> entry_of(parser::Statement statement) {
  auto entry = std::make_shared<parser::Entry>();
  entry->facts.statements.push_back(std::move(statement));
  return entry;
}

FactsPtr long_entry(parser::StatementFacts facts) {
  auto entry = std::make_shared<parser::Entry>();
  entry->digest = parser::describe_long(facts.statements.front());
  entry->facts = std::move(facts);
  return entry;
}

lb::Target fresh_session_target(const Resolution& resolution, const lb::Policy& policy) {
  const lb::RouteItem item{.facts = &resolution.facts->facts, .resolved = &resolution.resolved};
  lb::SessionRouting session;
  session.reads_back_locals = true;
  return lb::route({&item, 1}, session, policy);
}

std::optional<lb::Target> plain_target(const Resolution& resolution, const lb::Target& target) {
  const parser::StatementFacts& facts = resolution.facts->facts;
  if (facts.statements.size() != 1 || !facts.runs.empty()) return std::nullopt;
  const parser::Statement& statement = facts.statements.front();
  if (statement.kind != parser::StatementKind::Select || !statement.sets.empty() ||
      statement.opaque_effects || resolution.prepared != lb::PreparedUse::None)
    return std::nullopt;
  const lb::Resolved& resolved = resolution.resolved;
  if (!resolved.missing.empty() || resolved.outlives_reset || !resolution.effects.none() ||
      !resolved.writes.empty() || lb::counts_as_write(facts, resolved))
    return std::nullopt;
  if (resolved.code.has(parser::Effect::FoldsSetting)) return std::nullopt; // it needs a new plan
  if (resolution.sequences.any() || resolution.sequences_told.any()) return std::nullopt;
  const bool whole = target.scope == lb::Scope::Primary || target.scope == lb::Scope::AnyReadable ||
                     target.scope == lb::Scope::Node;
  return whole ? std::optional(target) : std::nullopt;
}

} // namespace

Resolver::Resolver(Runtime& runtime, CatalogLookup& lookup)
    : runtime_(runtime), lookup_(lookup), unclassified_(entry_of(parser::Statement())),
      catalog_(shmem::CatalogFacts::attach(runtime.context().mapping->catalog_region())),
      judgements_(catalog_, lookup.watch()) {}

FactsPtr Resolver::own_command(std::string_view text) {
  auto own = parser::read_own_command(text, true);
  if (!own) return nullptr;
  auto entry = entry_of(std::move(*own));
  entry->facts.exact_text_only = true;
  return entry;
}

FactsPtr Resolver::guessed_facts(std::string_view text) {
  return entry_of(parser::guess_unsafe_text(text));
}

FactsPtr Resolver::long_facts(parser::StatementFacts facts) {
  const parser::Statement& statement = facts.statements.front();
  if (parser::is_unclassified(statement)) return unclassified_;
  if (!facts.runs.empty() || parser::kind_and_names(statement) != statement) {
    return long_entry(std::move(facts));
  }
  std::string key = std::to_string(static_cast<int>(statement.kind));
  for (const auto list : parser::kNameLists) {
    key += '\n';
    for (const parser::Name& name : statement.*list)
      ((((key += '\t') += name.schema) += '\t') += name.name);
  }
  if (long_facts_.size() >= kMaxLongFacts) long_facts_.clear();
  FactsPtr& slot = long_facts_[std::move(key)];
  if (slot == nullptr) slot = long_entry(std::move(facts));
  return slot;
}

ContextId Resolver::context(NameContext context) {
  if (const auto it = context_ids_.find(context); it != context_ids_.end()) return it->second;
  if (contexts_.size() >= kMaxContexts) {
    // More search paths than anybody has: the context without one is always right.
    context.search_path_known = false;
    context.search_path.clear();
  }
  const auto [it, added] =
      context_ids_.try_emplace(context, static_cast<ContextId>(contexts_.size()));
  if (added) watched_.push_back(&lookup_.watch().database(context.database));
  if (added) contexts_.push_back(std::move(context));
  return it->second;
}

lb::ResolveInput Resolver::input(ContextId context) const {
  const NameContext& names = contexts_[context];
  return {names.database, names.search_path, names.search_path_known, names.foreign_encoding};
}

void Resolver::fill(Resolution& resolution, ContextId context) {
  const parser::StatementFacts& facts = resolution.facts->facts;
  catalog_.set_now(fact_time(runtime_.loop().now()));
  catalog_.set_max_age(static_cast<std::uint32_t>(runtime_.config().relcache_expire));
  resolution.at = fact_time(runtime_.loop().now());
  resolution.uses = {watched_[context], {}};
  resolution.resolved = judgements_.resolve(facts, {context, input(context), resolution.at},
                                            runtime_.policy(), resolution.uses);
  CatalogWatch::on_use(resolution.uses, runtime_.loop().now());
  resolution.effects = lb::effects(facts, resolution.resolved);
  resolution.sequences = lb::sequence_use(facts, resolution.resolved, false);
  resolution.sequences_told = lb::sequence_use(facts, resolution.resolved, true);
  resolution.prepared = lb::prepared_use(facts, resolution.resolved);
  resolution.reads = read_keys(contexts_[context].database, resolution.resolved);
  resolution.writes = write_keys(contexts_[context].database, resolution.resolved.writes);
  const lb::Target target = fresh_session_target(resolution, runtime_.policy());
  has_seen_folding_ |= resolution.resolved.code.has(parser::Effect::FoldsSetting);
  resolution.plain = plain_target(resolution, target);
  resolution.action = action_of(resolution);
  resolution.cacheability =
      lb::cacheability(facts, resolution.resolved, resolution.plain.has_value());
  resolution.own_reason = own_reason(facts, target);
  resolution.obstacle = find_obstacle(*this, context, runtime_.policy(), resolution);
  if (!resolution.resolved.missing.empty())
    lookup_.want(contexts_[context].database, resolution.resolved.missing);
}

void Resolver::refresh() {
  const std::uint64_t epoch = catalog_.epoch();
  if (epoch == epoch_ && resolutions_.size() <= kMaxResolutions && facts_memory_ <= kMaxFactsMemory)
    return;
  forget();
  epoch_ = epoch;
}

const Resolution& Resolver::resolve(const FactsPtr& text, ContextId context) {
  const FactsPtr& facts = text->pattern != nullptr ? text->pattern : text;
  const Key key{facts.get(), context};
  const Monotonic now = runtime_.loop().now();
  if (last_.key == key && last_.at == now) return *last_.resolution;
  auto& slot = resolutions_[key];
  if (slot == nullptr) {
    facts_memory_ += parser::memory_of(*facts);
    slot = std::make_unique<Resolution>();
    slot->facts = facts; // keeps the key's address from being used again
    fill(*slot, context);
  } else if (!slot->resolved.missing.empty() || expired(*slot)) {
    fill(*slot, context); // perhaps it is known by now, or known better
  }
  CatalogWatch::on_use(slot->uses, now);
  if (slot->resolved.missing.empty()) last_ = {key, now, slot.get()};
  return *slot;
}

const Resolution& Resolver::resolve_once(const FactsPtr& facts, ContextId context) {
  once_ = Resolution{};
  once_.facts = facts;
  fill(once_, context);
  return once_;
}

bool Resolver::expired(const Resolution& resolution) const {
  // A name that was not in the catalog may be there by now.
  const auto limit = resolution.resolved.unverified.empty() ? runtime_.config().relcache_expire : 1;
  return limit > 0 &&
         fact_time(runtime_.loop().now()) - resolution.at >= static_cast<std::uint32_t>(limit);
}

lb::Verified Resolver::verify(const lb::Unverified& use, ContextId context) {
  catalog_.set_now(fact_time(runtime_.loop().now()));
  std::vector<lb::Missing> missing;
  const lb::Verified verdict =
      lb::verify(use, input(context), runtime_.policy(), catalog_, &missing);
  if (!missing.empty()) lookup_.want(contexts_[context].database, missing);
  return verdict;
}

bool Resolver::may_have_relation(std::string_view name, ContextId context) {
  const std::string& database = contexts_[context].database;
  catalog_.set_now(fact_time(runtime_.loop().now()));
  const shmem::CatalogAnswer answer = catalog_.find(database, shmem::FactKind::Relation, name);
  return answer.known == shmem::Known::Unknown || !answer.schemas.empty();
}

void Resolver::catalog_changed() {
  catalog_.facts().bump_epoch();
}

// A session that releases a connection can run another session from inside its own dispatch.
void Resolver::forget() {
  facts_memory_ = 0;
  last_ = {};
  judgements_.clear();
  runtime_.loop().destroy_later(
      std::make_unique<decltype(resolutions_)>(std::exchange(resolutions_, {})));
}

} // namespace weir::child
