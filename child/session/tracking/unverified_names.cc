#include "child/session/tracking/unverified_names.h"

#include <algorithm>

#include "analysis/builtin.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/unknown_code.h"

namespace weir::child {
namespace {

bool may_be_users_function(const lb::Unverified& use) {
  static constexpr std::string_view kBuiltin[] = {"currval",    "lastval", "nextval",
                                                  "set_config", "setval",  "txid_current"};
  if (std::ranges::find(kBuiltin, use.name.name) != std::end(kBuiltin)) return false;
  return use.use == lb::NameUse::Function && !use.name.name.starts_with("pg_") &&
         lb::builtin_function(use.name.name) != lb::BuiltinFunction::Harmless;
}

// The assumed effects of an object that cannot be looked up. Only functions and triggers can set
// parameters.
parser::CodeEffects unexamined_code(const lb::Unverified& use) {
  using enum parser::Effect;
  if (may_be_users_function(use)) return parser::CodeEffects::unknown_sql();
  parser::CodeEffects code = absent_code(use);
  code.add(use.use == lb::NameUse::Written ? UnknownParameters : NeedsReset);
  return code;
}

bool add_distinct(std::vector<lb::Unverified>& list, std::span<const lb::Unverified> uses) {
  constexpr std::size_t kMaxNames = 5000;
  for (const lb::Unverified& use : uses) {
    if (list.size() >= kMaxNames) return false;
    if (std::ranges::find(list, use) == list.end()) list.push_back(use);
  }
  return true;
}

} // namespace

// An absent relation is most often a temporary table.
parser::CodeEffects absent_code(const lb::Unverified& use) {
  parser::CodeEffects code = parser::CodeEffects::probed();
  if (use.use != lb::NameUse::Function) code.remove(parser::Effect::RunsDdl);
  return code;
}

// Only functions count here. Counting every object would close a connection each time a client
// leaves before its lookups finish.
bool UnverifiedNames::has_unknown_function() const {
  return std::ranges::any_of(finished_, may_be_users_function) ||
         std::ranges::any_of(running_, may_be_users_function);
}

void UnverifiedNames::describe(lb::SessionRouting& session) const {
  for (const auto* list : {&finished_, &running_}) {
    for (const lb::Unverified& use : *list)
      (use.use == lb::NameUse::Written ? session.unverified_writes : session.unverified_effects) =
          true;
  }
}

bool UnverifiedNames::add_running(std::span<const lb::Unverified> uses) {
  return add_distinct(running_, uses);
}

bool UnverifiedNames::finish_running() {
  const bool all_fit = add_distinct(finished_, running_);
  running_.clear();
  return all_fit;
}

bool UnverifiedNames::look_up_again(const lb::Unverified& use) const {
  const bool relation = use.use == lb::NameUse::Read || use.use == lb::NameUse::Written;
  if ((!relation && use.use != lb::NameUse::Function) || use.name.schema.starts_with("pg_temp"))
    return false;
  return client_.services.catalog_lookup.ask_again(
      client_.catalog(), {relation ? shmem::FactKind::Relation : shmem::FactKind::Function,
                          std::string(use.name.name)});
}

// Transaction pooling gives the names up and probes the connection. Session pooling keeps them, and
// with them its reads on the primary.
void UnverifiedNames::on_lookup_failed() {
  constexpr std::chrono::seconds kPause{5};
  if (client_.shares_connections()) {
    lookups_ = kMaxLookups;
  } else {
    retry_at_ = client_.now() + kPause;
  }
}

bool UnverifiedNames::may_look_up() const {
  return lookups_ < kMaxLookups && client_.now() >= retry_at_ &&
         !client_.services.unknown_code.lookups_fail(client_.catalog(), client_.now());
}

lb::Verified UnverifiedNames::verify(const lb::Unverified& use,
                                     std::vector<lb::Missing>& missing) const {
  const Resolver& resolver = client_.services.resolver;
  return lb::verify(use, resolver.input(parsing_.id()), client_.policy(), resolver.catalog(),
                    &missing);
}

UnverifiedNames::Unanswered UnverifiedNames::take_unanswered() {
  CatalogLookup& lookup = client_.services.catalog_lookup;
  Unanswered result;
  std::erase_if(finished_, [&](const lb::Unverified& use) {
    std::vector<lb::Missing> missing;
    if (verify(use, missing).effect != lb::Verification::Unknown) return false;
    if (missing.empty()) {
      result.given_up.emplace_back(use, absent_code(use));
      return true;
    }
    if (lookup.will_answer(client_.catalog(), missing)) return false;
    if (may_look_up() && !lookup.is_expensive(client_.catalog(), missing)) {
      result.to_look_up.insert(result.to_look_up.end(), missing.begin(), missing.end());
      return false;
    }
    result.given_up.emplace_back(use, unexamined_code(use));
    return true;
  });
  return result;
}

bool UnverifiedNames::needs_own_lookup() const {
  return (client_.reads_depend_on_facts() || has_unknown_function()) &&
         !client_.services.catalog_lookup.has_service_login(client_.catalog()) && may_look_up();
}

std::vector<lb::Missing> UnverifiedNames::missing() const {
  std::vector<lb::Missing> names;
  for (const lb::Unverified& use : finished_) verify(use, names);
  return names;
}

} // namespace weir::child
