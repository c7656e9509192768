#include "child/routing/catalog_lookup.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/catalog_name.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/shmem/catalog_facts.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// names that wait; more are asked for when they are met again
constexpr std::size_t kMaxWanted = 1000;
constexpr std::chrono::seconds kRejectedFor{60};
constexpr std::chrono::seconds kLookupRetry{2};
// Nobody waits for the answer: names are asked for when none was new for kPause, or some have
// waited for kLongest.
constexpr std::chrono::seconds kLookupPause{1};
constexpr std::chrono::seconds kLongest{10};
// Between two comparisons of the catalogue: what the servers spend on them stays small, however
// large the catalogue is.
constexpr std::chrono::milliseconds kCompareEvery{200};
constexpr int kCompareShare = 120;
// A migration discards the same names again and again. After an expensive lookup each child rests,
// so that all of them together spend at most one part in kLookupShare of the time on such lookups.
// The rest ends early once the catalog has not changed for kMigrationOver.
constexpr std::size_t kExpensiveSteps = 200;
constexpr int kLookupShare = 25;
constexpr std::chrono::seconds kMigrationOver{10};

// Somebody waits for the answer: reads that could leave the primary (for nodes that are there, or
// come back), or connections that are given back only once it is known what was done on them.
bool is_awaited(const BackendServices& services) {
  return (services.runtime.policy().load_balance() && services.cluster.nodes().count > 1) ||
         services.runtime.lends();
}

bool is_left_to_sessions(const BackendServices& services, const std::string& database) {
  return services.credentials.service_user().empty() || is_on_host(database);
}

// A comparison on the nodes must not clear a suspicion about another server.
std::atomic<std::int64_t>& suspicion_of(const Runtime& runtime, std::string_view catalog,
                                        bool on_hosts = false) {
  auto& all = runtime.context().mapping->status().ddl_suspected_until;
  return all[(std::hash<std::string_view>()(database_of(catalog)) + (on_hosts ? 1 : 0)) %
             all.size()];
}

// Each call changes the value, so a comparison that began earlier does not clear it.
void extend_suspicion(std::atomic<std::int64_t>& until, Monotonic check_at) {
  constexpr std::chrono::seconds kCheckTime{2};
  const std::int64_t end_us =
      monotonic_microseconds(std::max(check_at, monotonic_now()) + kCheckTime);
  for (std::int64_t old = until; !until.compare_exchange_weak(old, std::max(old + 1, end_us));) {
  }
}

} // namespace

CatalogLookup::CatalogLookup(const BackendServices& services, WaitQueue& waiters)
    : services_(services), waiters_(waiters),
      facts_(shmem::CatalogFacts::attach(services.runtime.context().mapping->catalog_region())),
      watch_(facts_, &services.runtime.context().mapping->status().outside_ddl) {}

CatalogLookup::Database& CatalogLookup::entry(const std::string& name) {
  const auto [it, added] = databases_.try_emplace(name);
  if (added) it->second.name = name;
  return it->second;
}

void CatalogLookup::want(const std::string& database, std::span<const lb::Missing> names) {
  if (is_left_to_sessions(services_, database)) return;
  Database& state = entry(database);
  if (state.wanted.empty()) state.waits_since = services_.runtime.loop().now();
  for (const lb::Missing& name : names) {
    if (state.wanted.size() >= kMaxWanted) break;
    if (state.rejected.contains(name) || !state.known.insert(name).second) continue;
    (state.expensive.contains(name) ? state.postponed : state.wanted).push_back(name);
    state.last_name = services_.runtime.loop().now();
  }
  if (is_awaited(services_)) run(state); // otherwise sweep() asks
}

bool CatalogLookup::will_answer(const std::string& database,
                                std::span<const lb::Missing> names) const {
  if (!has_service_login(database) || is_expensive(database, names)) return false;
  const auto it = databases_.find(database);
  const auto rejected = [&](const auto& name) { return it->second.rejected.contains(name); };
  return it == databases_.end() || std::ranges::none_of(names, rejected);
}

bool CatalogLookup::has_service_login(const std::string& database) const {
  if (is_left_to_sessions(services_, database)) return false;
  const auto it = databases_.find(database);
  // A check user that is refused everywhere is probably refused here too.
  const bool is_untried = it == databases_.end() || !it->second.has_answered;
  if (is_untried && shmem::has_client_roles(services_.cluster.nodes())) return false;
  return it == databases_.end() || !it->second.failing;
}

bool CatalogLookup::is_expensive(const std::string& database,
                                 std::span<const lb::Missing> names) const {
  const auto it = databases_.find(database);
  return it != databases_.end() && std::ranges::any_of(names, [&](const lb::Missing& name) {
           return it->second.expensive.contains(name);
         });
}

bool CatalogLookup::ask_again(const std::string& database, const lb::Missing& name) {
  if (!has_service_login(database)) return false;
  Database& state = entry(database);
  if (state.known.contains(name)) return true;
  if (state.doubted.erase(name) > 0 || state.wanted.size() >= kMaxWanted ||
      state.doubted.size() >= kMaxWanted)
    return false;
  state.doubted.insert(name);
  want(database, {&name, 1});
  return true;
}

bool CatalogLookup::is_suspect(const std::string& database, std::int64_t now_ms) const {
  return suspicion_of(services_.runtime, database) > now_ms * 1000 ||
         suspicion_of(services_.runtime, database, true) > now_ms * 1000;
}

void CatalogLookup::suspect(const std::string& database) {
  if (is_left_to_sessions(services_, database)) {
    unchecked_suspects_.insert(database);
    if (services_.runtime.loop().now() < flush_at_)
      extend_suspicion(suspicion_of(services_.runtime, database, is_on_host(database)), flush_at_);
    return sweep_direct(services_.runtime.loop().now());
  }
  Database& state = entry(database);
  state.suspect = true;
  extend_suspicion(suspicion_of(services_.runtime, database), state.compare_at);
  run(state);
}

// One name at a time, so that a rest can follow each.
void CatalogLookup::resume_postponed(Database& database, Monotonic now) {
  if (database.postponed.empty() || database.busy || database.graph || !database.wanted.empty())
    return;
  const std::uint64_t changes = facts_.own_changes(database.name);
  if (std::exchange(database.seen_changes, changes) != changes) database.changed_at = now;
  if (now < database.rest_until && now - database.changed_at < kMigrationOver) return;
  database.wanted.push_back(std::move(database.postponed.front()));
  database.postponed.erase(database.postponed.begin());
}

void CatalogLookup::run(Database& database) {
  const Monotonic now = services_.runtime.loop().now();
  resume_postponed(database, now);
  const bool compares = database.suspect && now >= database.compare_at;
  if (database.busy || now < database.retry_at ||
      (database.wanted.empty() && !database.graph && !compares))
    return;
  if (services_.credentials.service_user().empty()) return;
  if (!compares) return ask(database);
  database.checks_suspicion = std::exchange(database.suspect, false);
  std::atomic<std::int64_t>& until = suspicion_of(services_.runtime, database.name);
  send(database, lookup(database, std::string(lb::catalog_fingerprint_query())),
       [this, &database, &until, seen = until.load()](const Result<QueryRows>& rows) mutable {
         compared(database, rows);
         if (rows) until.compare_exchange_strong(seen, 0);
       });
}

// New names join a lookup in progress, unless what it has read may be outdated for them.
void CatalogLookup::admit(Database& database) {
  constexpr std::size_t kMaxNames = 50;
  constexpr std::chrono::seconds kMaxAge{1};
  const Monotonic now = services_.runtime.loop().now();
  // The epoch is read before the query, so that facts which a change has overtaken are never used.
  const std::uint64_t epoch = facts_.epoch();
  std::size_t limit = kMaxNames;
  if (database.graph == nullptr) {
    database.graph = std::make_unique<lb::CatalogGraph>();
    database.graph_since = now;
    database.spent = {};
    database.epoch = epoch;
    if (database.one_by_one > 0) limit = 1;
    database.one_by_one -= limit == 1 ? 1 : 0;
  } else if (epoch != database.epoch || now - database.graph_since > kMaxAge ||
             database.one_by_one > 0 || !database.doubted.empty()) {
    return;
  }
  while (!database.wanted.empty() && database.graph->names().size() < limit) {
    database.graph->want(database.wanted.front());
    database.wanted.erase(database.wanted.begin());
  }
  take_facts(database);
}

void CatalogLookup::take_facts(Database& database) {
  const std::vector<lb::CatalogFact> facts = database.graph->take_facts();
  publish(database.name, database.epoch, facts);
  for (const lb::CatalogFact& fact : facts) {
    if (fact.steps < kExpensiveSteps) {
      database.expensive.erase(fact.name);
    } else if (database.expensive.size() < kMaxWanted) {
      database.expensive.insert(fact.name);
    }
    database.known.erase(fact.name);
    if (!fact.schemas.empty()) database.doubted.erase(fact.name);
  }
  if (database.graph->names().empty()) database.graph.reset();
}

void CatalogLookup::publish(const std::string& database, std::uint64_t epoch,
                            std::span<const lb::CatalogFact> facts) {
  for (const lb::CatalogFact& fact : facts)
    facts_.insert(epoch, database, fact.name.kind, fact.name.name, fact.schemas,
                  fact_time(services_.runtime.loop().now()), fact.dependencies, fact.versions);
}

void CatalogLookup::drop_graph(Database& database) {
  if (database.graph == nullptr) return;
  for (const lb::Missing& name : database.graph->names()) database.known.erase(name);
  database.graph.reset();
}

// With more databases than service connections, most lookups run on a new connection, where
// planning the full query takes many times as long as running it.
bool CatalogLookup::ask_quickly(Database& database) {
  const bool connections_rotate =
      std::cmp_greater(databases_.size(), services_.runtime.config().max_service_connections);
  const bool continues = database.graph != nullptr || database.one_by_one > 0;
  if (!connections_rotate || continues) return false;
  std::optional<std::string> query = database.quick.begin(
      database.wanted, facts_.base_epoch(database.name), is_known(database, QuickStage::marker()));
  if (!query) return false;
  auto done = [this, &database, epoch = facts_.epoch()](const Result<QueryRows>& rows) {
    if (!rows && rows.error().severity == Severity::Fatal)
      return give_up(database, rows.error().one_line());
    database.has_answered = true;
    if (rows) database.failing = false;
    const QuickStage::Outcome outcome = database.quick.finish(rows.value_or(QueryRows()));
    publish(database.name, epoch, outcome.facts);
    for (const lb::Missing& name : outcome.answered) {
      if (std::erase(database.wanted, name) == 0) continue;
      database.known.erase(name);
      database.doubted.erase(name);
    }
  };
  send(database, lookup(database, std::move(*query)), done);
  return true;
}

void CatalogLookup::ask(Database& database) {
  if (ask_quickly(database)) return;
  do {
    admit(database);
  } while (database.graph == nullptr && !database.wanted.empty());
  if (database.graph == nullptr) return;
  // The server gives up before the deadline, so that answered() can isolate a slow name. The
  // versions are read first, so that DDL between the two statements shows as a change later.
  const auto& requests = database.graph->requests();
  const std::string versions = fmt::format(
      "SET LOCAL statement_timeout = {}; {}; ",
      services_.runtime.config().internal_query_timeout * 9 / 10, lb::version_query(requests));
  send(database,
       prepared_lookup(database, versions + lb::catalog_query(requests),
                       versions + lb::unprepared_catalog_query(requests)),
       [this, &database](const Result<QueryRows>& rows) { answered(database, rows); });
}

ServiceQuery CatalogLookup::lookup(const Database& database, std::string sql) const {
  const BackendKey login{database.name, services_.credentials.service_user(), {}, {}, true};
  return {login, std::move(sql), {}, ledger::ServiceUse::Lookup};
}

ServiceQuery CatalogLookup::prepared_lookup(const Database& database, std::string sql,
                                            std::string_view unprepared) const {
  ServiceQuery query = lookup(database, std::move(sql));
  query.setup = lb::catalog_preparation();
  query.behind_pooler = fmt::format("{}; {}", lb::local_catalog_settings(), unprepared);
  return query;
}

void CatalogLookup::send(Database& database, ServiceQuery query, ServiceClient::Done done) {
  query.still_needed = [this, &database] {
    database.sent_at = services_.runtime.loop().now();
    database.skipped = !still_needed(database);
    return !database.skipped;
  };
  auto finished = [this, &database, done = std::move(done)](const Result<QueryRows>& rows) {
    if (database.skipped) {
      drop_graph(database);
    } else {
      asked_standby_ = asked_standby_ || (rows && services_.cluster.nodes().primary < 0);
      done(rows);
    }
    database.busy = database.checks_suspicion = false;
    run(database);
    waiters_.wake_soon();
  };
  database.busy = true;
  services_.service_client.run(std::move(query), guard_, finished);
}

bool CatalogLookup::is_known(const Database& database, const lb::Missing& name) const {
  shmem::SharedCatalog catalog(facts_);
  catalog.set_now(fact_time(services_.runtime.loop().now()));
  catalog.set_max_age(static_cast<std::uint32_t>(services_.runtime.config().relcache_expire));
  return catalog.find(database.name, name.kind, name.name).known != shmem::Known::Unknown &&
         !database.doubted.contains(name);
}

// Children often miss the same names at the same time, and then queue for the same few slots.
bool CatalogLookup::still_needed(const Database& database) const {
  const auto known = [&](const lb::Missing& name) { return is_known(database, name); };
  const bool is_full_lookup = !database.checks_suspicion && database.graph != nullptr;
  return !is_full_lookup || !std::ranges::all_of(database.graph->names(), known);
}

void CatalogLookup::compared(Database& database, const Result<QueryRows>& rows) {
  if (!rows && rows.error().severity == Severity::Fatal) {
    give_up(database, rows.error().one_line());
    // After a timeout assume a change, and also after a refused login, because sessions then look
    // names up themselves. If the server is full, compare later.
    if (rows.error().sqlstate == sqlstate::kCannotConnectNow) {
      if (database.checks_suspicion) facts_.invalidate_all(database.name);
    } else if (rows.error().sqlstate == sqlstate::kTooManyConnections) {
      database.suspect = database.suspect || database.checks_suspicion;
    } else {
      const bool suspected = std::exchange(database.suspect, false) || database.checks_suspicion;
      if (suspected && rows.error().sqlstate != sqlstate::kInvalidCatalogName)
        unchecked_suspects_.insert(database.name);
    }
    return;
  }
  const Monotonic now = services_.runtime.loop().now();
  // One slow comparison may have met a stall or a lock, and says nothing about its cost.
  const Monotonic::duration took = now - database.sent_at;
  const Monotonic::duration cost = std::min(took, std::exchange(database.compare_time, took));
  database.compare_at = now + std::max<Monotonic::duration>(kCompareEvery, kCompareShare * cost);
  const std::string found = rows ? only_value(*rows) : "";
  const bool told = !found.empty();
  std::string fingerprint = told ? found : "not told";
  if (database.checks_suspicion && (!told || database.fingerprint != fingerprint)) {
    log::info(
        "the catalog of database \"{}\" may have changed; discarding cached catalog information",
        database.name);
    facts_.invalidate_all(database.name);
  }
  database.fingerprint = std::move(fingerprint);
  database.failing = database.failing || !rows;
}

void CatalogLookup::answered(Database& database, const Result<QueryRows>& rows) {
  const Monotonic now = services_.runtime.loop().now();
  if (!rows && rows.error().severity == Severity::Fatal)
    return give_up(database, rows.error().one_line());
  database.has_answered = true;
  database.failing = !rows && rows.error().sqlstate == sqlstate::kQueryCanceled;
  auto objects = rows ? lb::parse_catalog_rows(*rows, services_.runtime.policy()) : std::nullopt;
  const auto versions =
      rows ? lb::parse_versions(*rows, database.graph->requests().size()) : std::nullopt;
  if (!objects || !versions) {
    // One name that the server will not look up must not take the others along: each is asked
    // alone, and the culprit is left unknown (which is the primary) for kRejectedFor.
    const std::vector<lb::Missing> names = std::exchange(database.graph, nullptr)->names();
    if (names.size() > 1) {
      database.wanted.insert(database.wanted.begin(), names.begin(), names.end());
      database.one_by_one += names.size();
    } else {
      log::info("catalog lookup in database \"{}\" failed for \"{}\": {}", database.name,
                names.front().name,
                rows ? "the result is too large or invalid" : rows.error().one_line());
      // A timeout may have come from a lock or a busy moment, which soon ends.
      database.timeout_pause = std::clamp(2 * database.timeout_pause, kLookupRetry, kRejectedFor);
      database.rejected[names.front()] =
          now + (database.failing ? database.timeout_pause : kRejectedFor);
      database.known.erase(names.front());
    }
    return;
  }
  const std::vector<lb::Missing> names = database.graph->names();
  database.graph->add(std::move(*objects), *versions);
  take_facts(database);
  if (database.graph == nullptr) database.timeout_pause = {};
  const Monotonic end = monotonic_now(); // the loop's clock does not include the analysis
  database.spent += end - database.sent_at;
  if (!is_expensive(database.name, names)) return;
  const auto share = kLookupShare * services_.runtime.config().num_init_children;
  database.rest_until =
      std::max(database.rest_until, end) + share * std::exchange(database.spent, {});
}

void CatalogLookup::give_up(Database& database, std::string_view cause) {
  if (!std::exchange(database.failing, true))
    log::warning(
        "the catalog of database \"{}\" cannot be read as \"{}\", so lookups use client connections: {}",
        database.name, services_.credentials.service_user(), cause);
  database.retry_at = services_.runtime.loop().now() + kLookupRetry;
  database.wanted.clear(); // they are wanted again when they are met again
  database.postponed.clear();
  database.graph.reset();
  database.known.clear();
  database.doubted.clear();
  database.one_by_one = 0;
}

// Where no service connection can compare the catalog, a change is assumed.
void CatalogLookup::sweep_direct(Monotonic now) {
  constexpr std::chrono::seconds kBetweenFlushes{10};
  if (now < flush_at_ || unchecked_suspects_.empty()) return;
  flush_at_ = now + kBetweenFlushes;
  for (const std::string& database : std::exchange(unchecked_suspects_, {}))
    facts_.invalidate_all(database);
}

void CatalogLookup::check_versions(Monotonic now) {
  const std::chrono::seconds period(services_.runtime.config().catalog_check_period);
  if (period.count() == 0 || !is_awaited(services_) || services_.cluster.nodes().primary < 0)
    return;
  const auto can_check = [this](const std::string& name) {
    return has_service_login(name) && !services_.control.state().paused(name) &&
           !entry(name).checks_versions;
  };
  for (const CatalogWatch::Check& check : watch_.take_for_service(now, period, can_check)) {
    const std::string& name = check.database->name;
    Database& database = entry(name);
    database.checks_versions = true;
    auto done = [this, &database, check](const Result<QueryRows>& rows) {
      database.checks_versions = false;
      const bool failed = !rows || watch_.finish(check, *rows) == CatalogWatch::Outcome::Failed;
      if (failed) ++services_.runtime.context().mapping->status().lookup_failures;
      if (!std::exchange(database.version_check_fails, failed) && failed)
        log::warning("cannot check database \"{}\" for DDL on a service connection: {}",
                     database.name, rows ? "unexpected rows" : rows.error().one_line());
    };
    const std::string sql = check.query();
    services_.service_client.run(prepared_lookup(database, sql, sql), guard_, done);
  }
}

// Sessions look up their own names meanwhile, so no other query would show the end of the failure.
void CatalogLookup::retry_service(Database& database, Monotonic now) {
  constexpr std::chrono::seconds kPause{10};
  const bool is_due = database.failing && database.has_answered && !database.busy &&
                      now >= std::max(database.retry_at, database.sent_at + kPause);
  if (!is_due || services_.credentials.service_user().empty()) return;
  if (services_.control.state().paused(database.name)) return;
  database.sent_at = now;
  services_.service_client.run(
      lookup(database, "SELECT 1"), guard_, [&database](const Result<QueryRows>& rows) {
        // A dropped database is not tried again until a client uses it.
        if (!rows && rows.error().sqlstate == sqlstate::kInvalidCatalogName)
          database.has_answered = false;
        if (rows && std::exchange(database.failing, false))
          log::warning("the catalog of database \"{}\" can be read again", database.name);
      });
}

void CatalogLookup::sweep(Monotonic now) {
  check_versions(now);
  sweep_direct(now);
  for (auto& [name, database] : databases_) {
    std::erase_if(database.rejected, [now](const auto& one) { return now >= one.second; });
    retry_service(database, now);
    if (now - database.sent_at >= kRejectedFor && database.known.empty()) database.doubted.clear();
    if (database.suspect || !database.postponed.empty() ||
        now - database.last_name >= kLookupPause || now - database.waits_since >= kLongest)
      run(database);
  }
}

void CatalogLookup::primary_changed() {
  // A standby may not have had all yet.
  if (services_.cluster.nodes().primary >= 0 && std::exchange(asked_standby_, false))
    facts_.bump_epoch();
}

} // namespace weir::child
