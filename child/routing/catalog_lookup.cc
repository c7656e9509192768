#include "child/routing/catalog_lookup.h"

#include <fmt/format.h>

#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/backend/service_connection.h"
#include "child/routing/resolver.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/shmem/catalog_facts.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "lb/catalog_query.h"

namespace weir::child {
namespace {

// names that wait; more are asked for when they are met again
constexpr std::size_t kMaxWanted = 1000;
constexpr std::chrono::seconds kLookupIdle{60};
constexpr std::chrono::seconds kLookupRetry{2};
// Nobody waits for the answer: names are asked for when none was new for kPause, or some have
// waited for kLongest.
constexpr std::chrono::seconds kLookupPause{1};
constexpr std::chrono::seconds kLongest{10};
// Between two comparisons of the catalogue: what the servers spend on them stays small, however
// large the catalogue is.
constexpr std::chrono::milliseconds kCompareEvery{200};
constexpr int kCompareShare = 30;

// Somebody waits for the answer: reads that could leave the primary (for nodes that are there, or
// come back), or connections that are given back only once it is known what was done on them.
bool is_awaited(const BackendServices& services) {
  return (services.runtime.policy().load_balance() && services.cluster.nodes().count > 1) ||
         services.runtime.lends();
}

// While there is no primary nothing changes, and a standby knows as much.
int whom_to_ask(const shmem::NodeView& nodes) {
  if (nodes.primary >= 0) return nodes.primary;
  const auto* const end = nodes.nodes.begin() + nodes.count;
  const auto* const it = std::find_if(nodes.nodes.begin(), end, [](const shmem::Node& node) {
    return node.usable() && !node.stands_still;
  });
  return it != end ? static_cast<int>(it - nodes.nodes.begin()) : -1;
}

shmem::CatalogFacts shared_facts(const Runtime& runtime) {
  return shmem::CatalogFacts::attach(runtime.context().mapping->catalog_region());
}

std::string id_of(const lb::Missing& name) {
  return std::to_string(static_cast<int>(name.kind)) + ":" + name.name;
}

} // namespace

CatalogLookup::CatalogLookup(const BackendServices& services, WaitQueue& waiters)
    : services_(services), waiters_(waiters) {}
CatalogLookup::~CatalogLookup() = default;

CatalogLookup::Connection& CatalogLookup::connection_to(const std::string& database) {
  auto& slot = connections_[database];
  if (slot == nullptr) {
    slot = std::make_unique<Connection>();
    slot->database = database;
  }
  return *slot;
}

void CatalogLookup::want(const std::string& database, std::span<const lb::Missing> names) {
  Connection* const slot = &connection_to(database);
  bool fresh = false;
  if (slot->wanted.empty()) slot->waits_since = services_.runtime.loop().now();
  for (const lb::Missing& name : names) {
    if (slot->wanted.size() >= kMaxWanted) break;
    if (!slot->known.insert(id_of(name)).second) continue;
    slot->wanted.push_back(name);
    fresh = true;
  }
  if (fresh) slot->last_name = services_.runtime.loop().now();
  if (!is_awaited(services_)) return; // sweep() asks
  if (fresh || (!slot->wanted.empty() && slot->backend == nullptr)) run(*slot);
}

bool CatalogLookup::ask_again(const std::string& database, const lb::Missing& name) {
  Connection& connection = connection_to(database);
  const std::string id = id_of(name);
  if (connection.known.contains(id)) return true;
  if (connection.doubted.erase(id) > 0 || connection.wanted.size() >= kMaxWanted ||
      connection.doubted.size() >= kMaxWanted)
    return false;
  connection.doubted.insert(id);
  want(database, {&name, 1});
  return true;
}

void CatalogLookup::suspect(const std::string& database) {
  Connection& connection = connection_to(database);
  connection.suspect = true;
  run(connection);
}

void CatalogLookup::run(Connection& connection) {
  const bool compares =
      connection.suspect && services_.runtime.loop().now() >= connection.compare_at;
  if (connection.busy || (connection.wanted.empty() && !compares)) return;
  if (connection.backend != nullptr && connection.login == nullptr &&
      (!connection.backend->alive() || connection.backend->has_moved() ||
       connection.backend->has_old_tls_settings())) {
    services_.runtime.loop().destroy_later(std::move(connection.backend));
  }
  if (connection.backend != nullptr && connection.login == nullptr) {
    // Before the first names are asked for, too: so that there is something to compare with.
    return compares || connection.fingerprint.empty() ? compare(connection) : ask(connection);
  }
  if (connection.login == nullptr && services_.runtime.loop().now() >= connection.retry_at)
    open(connection);
}

void CatalogLookup::open(Connection& connection) {
  ServiceConnection opened;
  const ServiceOpening opening = open_service_connection(
      services_, whom_to_ask(services_.cluster.nodes()), connection.database, {}, opened,
      [this, database = connection.database](const LoginFailure* failure) {
        logged_in(database, failure);
      });
  switch (opening) {
  case ServiceOpening::Begun:
    connection.prepared = false;
    connection.backend = std::move(opened.backend);
    connection.login = std::move(opened.login);
    break;
  case ServiceOpening::NoPrimary: break;
  case ServiceOpening::NoUser:
    if (!std::exchange(warned_, true)) {
      log::warning(
          "sr_check_user is not set: the catalogue cannot be asked, so every read stays on the primary");
    }
    break;
  case ServiceOpening::BadPassword:
    connection.retry_at = services_.runtime.loop().now() + kLookupRetry;
    break;
  }
}

void CatalogLookup::logged_in(const std::string& database, const LoginFailure* failure) {
  Connection& connection = *connections_.at(database);
  services_.runtime.loop().destroy_later(std::move(connection.login));
  if (failure == nullptr) {
    connection.backend->set_user(nullptr);
    connection.backend->set_state(BackendState::Busy);
    return run(connection);
  }
  log::warning("the catalogue of database \"{}\" cannot be read, reads stay on the primary: {}",
               database, failure->error.one_line());
  if (failure->error.sqlstate == sqlstate::kInvalidCatalogName) connection.suspect = false;
  close(connection);
}

void CatalogLookup::close(Connection& connection) {
  if (connection.backend != nullptr) {
    connection.backend->set_user(nullptr);
    connection.backend->close();
    services_.runtime.loop().destroy_later(std::move(connection.backend));
  }
  connection.busy = connection.prepared = false;
  connection.retry_at = services_.runtime.loop().now() + kLookupRetry;
  connection.wanted.clear(); // they are wanted again when they are met again
  connection.asked.clear();
  connection.known.clear();
  connection.doubted.clear();
  connection.one_by_one = 0;
}

void CatalogLookup::ask(Connection& connection) {
  const bool alone = connection.one_by_one > 0;
  const std::size_t count = alone ? 1 : std::min(connection.wanted.size(), lb::kMaxQueryNames);
  if (alone) --connection.one_by_one;
  connection.asked.assign(connection.wanted.begin(),
                          connection.wanted.begin() + static_cast<std::ptrdiff_t>(count));
  connection.wanted.erase(connection.wanted.begin(),
                          connection.wanted.begin() + static_cast<std::ptrdiff_t>(count));
  connection.busy = true;
  // The epoch is read before the question: an answer that a change of the catalogue overtook is
  // then never used.
  const std::uint64_t epoch = shared_facts(services_.runtime).epoch();
  std::string query;
  const bool prepares = !std::exchange(connection.prepared, true);
  if (prepares) wire::encode_query(query, lb::catalog_preparation());
  wire::encode_query(query, lb::catalog_query(connection.asked));
  InternalQuery::start(services_, *connection.backend, std::move(query), prepares ? 2 : 1,
                       [this, database = connection.database, epoch](InternalResult& result) {
                         answered(database, epoch, result);
                       });
}

void CatalogLookup::compare(Connection& connection) {
  connection.busy = true;
  const bool suspect = std::exchange(connection.suspect, false);
  std::string query;
  wire::encode_query(query, lb::catalog_fingerprint_query());
  InternalQuery::start(
      services_, *connection.backend, std::move(query), 1,
      [this, database = connection.database, at = services_.runtime.loop().now(),
       suspect](InternalResult& result) { compared(database, at, suspect, result); });
}

void CatalogLookup::compared(const std::string& database, Monotonic asked_at, bool suspect,
                             InternalResult& result) {
  Connection& connection = *connections_.at(database);
  connection.busy = false;
  const Monotonic now = services_.runtime.loop().now();
  connection.compare_at =
      now + std::max<Monotonic::duration>(kCompareEvery, kCompareShare * (now - asked_at));
  connection.idle_since = now;
  const bool told = !result.error && result.rows.size() == 1 && result.rows.front().size() == 1 &&
                    !result.rows.front().front().value_or("").empty();
  std::string fingerprint = told ? *result.rows.front().front() : "not told";
  const bool same = told && connection.fingerprint == fingerprint;
  if (suspect && !same) {
    log::info("the catalogue of database \"{}\" may have changed", database);
    shared_facts(services_.runtime).bump_epoch();
  }
  connection.fingerprint = std::move(fingerprint);
  if (result.lost) {
    log::warning("the catalogue of database \"{}\" cannot be read: {}", database,
                 result.error->one_line());
    return close(connection);
  }
  run(connection);
}

void CatalogLookup::answered(const std::string& database, std::uint64_t epoch,
                             InternalResult& result) {
  Connection& connection = *connections_.at(database);
  connection.busy = false;
  if (result.error) {
    connection.prepared = false;
    if (result.lost) {
      log::warning("a catalogue look-up in database \"{}\" failed: {}", database,
                   result.error->one_line());
      return close(connection);
    }
    // One name that the server will not look up must not take the others along: each is asked
    // alone, and the culprit is left unknown (which is the primary) until this connection is
    // closed.
    if (connection.asked.size() > 1) {
      connection.wanted.insert(connection.wanted.begin(), connection.asked.begin(),
                               connection.asked.end());
      connection.one_by_one += connection.asked.size();
    } else {
      log::info("the catalogue of database \"{}\" does not tell what \"{}\" is: {}", database,
                connection.asked.front().name, result.error->one_line());
    }
    connection.asked.clear();
    return run(connection);
  }
  const auto facts = lb::parse_catalog_rows(connection.asked, result.rows);
  if (!facts) {
    log::warning("a catalogue look-up in database \"{}\" gave an unexpected answer", database);
    return close(connection);
  }
  shmem::CatalogFacts table = shared_facts(services_.runtime);
  const auto now = static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::seconds>(
                                                  services_.runtime.loop().now().time_since_epoch())
                                                  .count());
  for (const lb::CatalogFact& fact : *facts) {
    std::vector<shmem::SchemaFact> schemas;
    schemas.reserve(fact.schemas.size());
    for (const lb::SchemaFlags& flags : fact.schemas) {
      schemas.push_back({flags.schema, flags.plain, flags.plain_to_write, flags.builtin,
                         flags.quiet, flags.late, flags.path_doubts, flags.reads_itself,
                         flags.writes_itself, flags.draws_nothing, flags.tells_time});
    }
    table.insert(epoch, database, fact.kind, fact.name, schemas, now);
    if (!schemas.empty()) connection.doubted.erase(id_of({fact.kind, fact.name}));
  }
  for (const lb::Missing& name : connection.asked) connection.known.erase(id_of(name));
  connection.asked.clear();
  connection.idle_since = services_.runtime.loop().now();
  run(connection);
  waiters_.wake_soon();
}

void CatalogLookup::sweep(Monotonic now) {
  for (auto& [database, connection] : connections_) {
    if (connection->suspect ||
        (!connection->wanted.empty() && (now - connection->last_name >= kLookupPause ||
                                         now - connection->waits_since >= kLongest)))
      run(*connection);
    if (connection->backend == nullptr || connection->login != nullptr || connection->busy)
      continue;
    if (now - connection->idle_since > kLookupIdle) close(*connection);
  }
}

void CatalogLookup::reconnect() {
  const int primary = services_.cluster.nodes().primary;
  for (auto& [database, connection] : connections_) {
    if (connection->backend == nullptr || connection->backend->node() == primary ||
        connection->login != nullptr || connection->busy)
      continue;
    if (primary < 0 && connection->backend->alive() &&
        services_.cluster.node_accepts(connection->backend->node()))
      continue;
    // A standby may not have had all yet.
    connection->suspect = true;
    close(*connection);
    connection->retry_at = {};
  }
}

} // namespace weir::child
