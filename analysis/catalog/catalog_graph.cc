#include "analysis/catalog/catalog_graph.h"

#include <array>
#include <bit>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "analysis/catalog/object_version.h"

namespace weir::lb {
namespace {

using shmem::FactKind;

// A name whose analysis needs more objects counts as unknown code.
constexpr std::size_t kMaxObjects = 100'000;
// Beyond this much work on one name, its remaining schemas are analyzed together.
constexpr std::size_t kMaxSteps = 20'000;
constexpr std::size_t kExtraStepsPerSchema = 10;
constexpr std::size_t kMaxVersions = 300; // of one fact
// The version of ObjectKind::AnyRelation covers whole catalogs.
constexpr std::uint32_t kObjectsOfAnyRelation = 5000;

// Each round analyzes all objects again, so rounds grow with their number. The upper limit keeps
// the result within what an internal query accepts.
std::size_t requests_per_round(std::size_t objects) {
  return std::clamp<std::size_t>(objects / 8, 100, 2000);
}

std::vector<CatalogRequest> requests_for(const Missing& name) {
  if (name.kind == FactKind::Relation)
    return {{{ObjectKind::Read, 0}, name.name}, {{ObjectKind::Written, 0}, name.name}};
  if (name.kind == FactKind::Operator) return {{{ObjectKind::Operator, 0}, name.name}};
  if (name.kind == FactKind::Type) return {{{ObjectKind::Type, 0}, name.name}};
  if (name.name == kEventTriggers) return {{{ObjectKind::EventTriggers, 1}}};
  if (name.name == kAnyRelation) return {{{ObjectKind::AnyRelation, 1}}};
  return {{{ObjectKind::Function, 0}, name.name}};
}

// The objects of one name in one or more schemas.
struct Roots {
  std::vector<ObjectId> used;
  std::vector<ObjectId> written;
  bool builtin = true;
  char relation_kind = 0;
};

class FactBuilder {
public:
  FactBuilder(const CatalogObjects& catalog, const Missing& name) : catalog_(catalog) {
    fact_.name = name;
    names_.insert(name.name);
    std::map<std::string, Roots> schemas = find_roots();
    const std::size_t max_steps = kMaxSteps + kExtraStepsPerSchema * schemas.size();
    for (auto schema = schemas.begin(); schema != schemas.end() && fact_.steps <= max_steps;) {
      add_schema(schema->first, describe(schema->second));
      schema = schemas.erase(schema);
    }
    Roots rest;
    rest.builtin = false;
    for (const auto& [schema, roots] : schemas) {
      rest.used.insert(rest.used.end(), roots.used.begin(), roots.used.end());
      rest.written.insert(rest.written.end(), roots.written.begin(), roots.written.end());
    }
    const shmem::SchemaFact together = schemas.empty() ? shmem::SchemaFact{} : describe(rest);
    for (const auto& [schema, roots] : schemas)
      add_schema(schema, roots.builtin ? describe(roots) : together);
    // ObjectKind::AnyRelation depends on everything, which an empty list means.
    if (!any_relation_) fact_.dependencies.assign(names_.begin(), names_.end());
    if (missing_.empty()) fact_.versions = encode_versions(versions());
  }

  const std::set<CatalogRequest>& missing() const { return missing_; }
  CatalogFact take() { return std::move(fact_); }

private:
  ObjectVersion version_of(const CatalogRequest& request, std::int64_t version) const {
    ObjectVersion result{request, version, 0, for_reads_.contains(request)};
    for (const ObjectId id : catalog_.answers.at(request)) {
      const CatalogObject& object = catalog_.by_id.at(id);
      if (request.id.oid != 0) result.request.name = object.name;
      if (!object.builtin) ++result.objects;
    }
    if (request.id.kind == ObjectKind::AnyRelation) result.objects = kObjectsOfAnyRelation;
    return result;
  }

  std::vector<ObjectVersion> versions() const {
    std::vector<ObjectVersion> result;
    for (const CatalogRequest& request : requests_) {
      if (const auto found = catalog_.versions.find(request); found != catalog_.versions.end())
        result.push_back(version_of(request, found->second));
    }
    // If there are too many, partitions and the triggers of many schemas are left out first.
    std::ranges::stable_sort(result, {}, [](const ObjectVersion& one) {
      const ObjectId id = one.request.id;
      return std::tuple(id.oid != 0, !one.affects_reads, id.kind == ObjectKind::Read);
    });
    result.resize(std::min(result.size(), kMaxVersions));
    return result;
  }

  std::map<std::string, Roots> find_roots() {
    std::map<std::string, Roots> schemas;
    for (const CatalogRequest& request : requests_for(fact_.name)) {
      const auto answer = catalog_.answers.find(request);
      if (answer == catalog_.answers.end()) {
        missing_.insert(request);
        continue;
      }
      requests_.insert(request);
      if (request.id.kind != ObjectKind::Written) for_reads_.insert(request);
      for (const ObjectId id : answer->second) {
        const CatalogObject& object = catalog_.by_id.at(id);
        if (id.kind == ObjectKind::EventTriggers && object.dependencies.empty()) continue;
        any_relation_ |= id.kind == ObjectKind::AnyRelation;
        Roots& roots = schemas[object.schema];
        (id.kind == ObjectKind::Written ? roots.written : roots.used).push_back(id);
        roots.builtin &= object.builtin;
        roots.relation_kind = object.relation_kind;
      }
    }
    return schemas;
  }

  void add_schema(const std::string& schema, shmem::SchemaFact fact) {
    fact.schema = fact_.texts.emplace_back(schema);
    fact_.schemas.push_back(fact);
  }

  template <typename Names> std::string_view lines(const Names& names) {
    return fact_.texts.emplace_back(fmt::format("{}", fmt::join(names, "\n")));
  }

  Reachable follow(std::span<const ObjectId> roots) {
    Reachable reached = reachable_from(catalog_, roots);
    missing_.merge(reached.missing);
    names_.merge(reached.names);
    requests_.insert(reached.requests.begin(), reached.requests.end());
    fact_.steps += reached.steps;
    any_relation_ |= reached.code.has(parser::Effect::AnyRelation);
    return reached;
  }

  shmem::Reach reach_of(Reachable& reached) {
    const auto has_newline = [](const TableSet& tables) {
      return std::ranges::any_of(tables.names(),
                                 [](auto& name) { return name.find('\n') != name.npos; });
    };
    if (reached.writes.all() || has_newline(reached.writes))
      reached.code.add(parser::Effect::WritesAnywhere);
    const parser::CustomSettings custom = reached.code.custom();
    const auto bytes = std::bit_cast<std::array<char, sizeof(custom)>>(custom);
    return {.known = true,
            .reads_anywhere = reached.reads.all() || has_newline(reached.reads),
            .effects = reached.code.bits(),
            .parameters = lines(reached.code.parameters()),
            .tables_read = lines(reached.reads.names()),
            .tables_written = lines(reached.writes.names()),
            .custom = fact_.texts.emplace_back(bytes.data(), custom.none() ? 0 : bytes.size()),
            .locals = reached.code.only_sets_locals() ? lines(reached.code.locals()) : ""};
  }

  shmem::SchemaFact describe(const Roots& roots) {
    shmem::SchemaFact fact;
    fact.builtin = fact.quiet = roots.builtin;
    if (roots.builtin) return fact;
    Reachable use = follow(roots.used);
    if (use.plain || use.code.only_sets_locals()) for_reads_.merge(use.requests);
    std::vector<std::string> doubts;
    doubts.reserve(use.path_doubts.size());
    for (const auto& [schema, quiet] : use.path_doubts)
      doubts.push_back((quiet ? 'q' : 'n') + schema);
    fact.plain = use.plain;
    fact.quiet = use.quiet;
    fact.late = use.late_names;
    fact.tells_time = use.tells_time;
    fact.locks_late = use.locks_late;
    fact.varies = use.varies;
    fact.path_doubts = lines(doubts);
    fact.cause = fact_.texts.emplace_back(use.cause);
    fact.on_use = reach_of(use);
    if (roots.written.empty()) return fact;

    Reachable write = follow(roots.written);
    write.code.add(use.code); // for its WHERE and RETURNING
    fact.row_functions = lines(use.row_functions);
    fact.plain_to_write = write.code.is_quiet();
    fact.reads_itself =
        (roots.relation_kind == 'r' || roots.relation_kind == 'm') && !use.reads_others;
    fact.writes_itself = roots.relation_kind == 'r' && !write.writes_others;
    fact.draws_nothing =
        !write.code.has(parser::Effect::CallsNextval, parser::Effect::CallsCurrval);
    fact.on_write = reach_of(write);
    return fact;
  }

  const CatalogObjects& catalog_;
  CatalogFact fact_;
  std::set<CatalogRequest> missing_;
  std::set<std::string> names_;
  std::set<CatalogRequest> requests_;  // whose answers the fact is derived from
  std::set<CatalogRequest> for_reads_; // those that a read on a standby relies on
  bool any_relation_ = false;
};

} // namespace

void CatalogGraph::want(const Missing& name) {
  parser::add_once(names_, name);
}

std::vector<CatalogFact> CatalogGraph::take_facts() {
  std::vector<CatalogFact> facts;
  std::vector<std::set<CatalogRequest>> missing;
  std::erase_if(names_, [&](const Missing& name) {
    FactBuilder builder(catalog_, name);
    const bool complete = builder.missing().empty();
    if (!complete && catalog_.by_id.size() < kMaxObjects) {
      missing.push_back(builder.missing());
      return false;
    }
    facts.push_back(builder.take());
    if (!complete) facts.back().schemas = {shmem::SchemaFact{}};
    return true;
  });
  // Names that need little come first, so that they do not wait for a large one.
  std::ranges::stable_sort(missing, {}, &std::set<CatalogRequest>::size);
  const std::size_t limit = requests_per_round(catalog_.by_id.size());
  std::set<CatalogRequest> next;
  for (const auto& requests : missing) {
    for (const CatalogRequest& request : requests) {
      if (next.size() < limit) next.insert(request);
    }
  }
  requests_.assign(next.begin(), next.end());
  return facts;
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): its elements are moved
void CatalogGraph::add(std::vector<CatalogObject> objects, std::span<const std::int64_t> versions) {
  for (std::size_t i = 0; i < std::min(versions.size(), requests_.size()); ++i)
    catalog_.versions.emplace(requests_[i], versions[i]);
  for (const CatalogRequest& request : std::exchange(requests_, {})) catalog_.answers[request];
  for (CatalogObject& object : objects) {
    const ObjectId id = object.id;
    const auto answer = catalog_.answers.find(object.request);
    if (answer == catalog_.answers.end()) continue;
    answer->second.push_back(id);
    catalog_.by_id.try_emplace(id, std::move(object));
  }
}

} // namespace weir::lb
