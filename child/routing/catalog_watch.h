// Detects DDL that did not pass through this pgweir. It keeps the versions of the objects behind
// the facts that this child has used, and chooses those that are due for a comparison with the
// server. A changed version discards the facts that depend on the object. The caller runs the
// queries.
//
// A check covers a limited number of objects: first those in use, then the others. The children
// share what they have checked, and one rate limit.
#pragma once

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/catalog/object_version.h"
#include "common/base/clock.h"
#include "common/shmem/catalog_checks.h"
#include "common/shmem/catalog_facts.h"
#include "common/shmem/counters/database_counters.h"

namespace weir::child {

class CatalogWatch {
public:
  // Where a check runs. A standby may lag, so its answer counts only for reads on standbys.
  enum class Server : std::uint8_t { Primary, Standby };

  struct Object {
    lb::ObjectVersion seen;
    std::uint64_t key = 0;                // in shmem::CatalogChecks
    std::uint64_t epoch = 0;              // a fact with this version was valid then
    std::uint64_t used_in = 0;            // a Database::round
    std::array<std::uint64_t, 3> marks{}; // by CatalogChecks::Mark; outlives a lost shared entry
  };
  using Objects = std::vector<std::shared_ptr<Object>>;

  struct Database {
    std::string name;
    boost::unordered_flat_map<std::uint64_t, std::shared_ptr<Object>> objects; // by key
    // Counts the searches for due objects. It stands still while the database is idle.
    std::uint64_t round = 1;
    std::array<Monotonic, 2> search_at{}; // by Server
    Monotonic used_at{};
    bool has_expensive = false; // such an object is in use and due
    Objects left_over;          // see leave_to_service()
  };

  // The objects behind one statement.
  struct Uses {
    Database* database = nullptr;
    Objects objects;
    std::uint64_t round = 0; // in which they were last marked as used
  };

  struct Check {
    Database* database = nullptr;
    Objects objects;
    std::uint64_t lsn = 0; // for a strict read: the standby has replayed up to here

    bool empty() const { return objects.empty(); }
    std::string query() const;
    // A statement that fails if an object has changed. Otherwise call confirm().
    std::string assertion() const;
  };
  enum class Outcome : std::uint8_t { Unchanged, Changed, Failed };

  // `outside_ddl` counts the changes that pgweir did not know.
  explicit CatalogWatch(shmem::CatalogFacts facts, shmem::DatabaseCounters* outside_ddl = nullptr)
      : facts_(facts), outside_ddl_(outside_ddl) {}

  // The result lives as long as the watch.
  Database& database(const std::string& name);
  // Adds the `versions` of a fact that was looked up at `learnt` and was valid at `epoch`.
  void add(Uses& uses, std::string_view versions, Monotonic learnt, std::uint64_t epoch);
  static void on_use(Uses& uses, Monotonic now) {
    uses.database->used_at = now;
    if (uses.round != uses.database->round) mark_used(uses);
  }

  static bool may_be_due(const Database& database, Server server, Monotonic now) {
    return now >= database.search_at[static_cast<std::size_t>(server)];
  }
  // The check to run now on a client's connection, if any. Its objects count as checked.
  Check take_due(Database& database, Server server, Monotonic now, Milliseconds period);
  // The checks to run on the primary's service connections: of objects that are too expensive for a
  // client to wait for, and of databases that are in use but offer no idle client connection.
  // At most one for each database. The objects of the other databases stay due.
  using CanCheck = std::function<bool(const std::string& database)>;
  std::vector<Check> take_for_service(Monotonic now, Milliseconds period,
                                      const CanCheck& can_check);
  // Adds to `check` the objects that a strict read must verify on a standby at check.lsn.
  void add_unverified(const Uses& uses, Check& check) const;
  // False if strict reads that use only tables have had their share of checks for now.
  bool admits_table_check(Monotonic now) const;

  // Takes the result of check.query().
  Outcome finish(const Check& check, std::span<const lb::CatalogRow> rows);
  void confirm(const Check& check) const;
  // A client's connection cannot run the check, so take_for_service() returns it.
  static void leave_to_service(const Check& check) { check.database->left_over = check.objects; }
  // Discards the facts that depend on these objects.
  void discard(const Check& check) const;

private:
  using Lane = shmem::CatalogChecks::Lane;
  using Mark = shmem::CatalogChecks::Mark;

  struct DueObject {
    bool unused = false;
    std::uint64_t checked_at = 0;
    std::shared_ptr<Object> object;
  };

  static void mark_used(Uses& uses);
  std::uint64_t read(Object& object, Mark mark) const;
  void write(Object& object, Mark mark, std::uint64_t value) const;
  std::vector<DueObject> find_due(Database& database, Mark mark, Lane lane, std::uint64_t time,
                                  std::uint64_t interval) const;
  Check take(Database& database, Server server, Lane lane, Monotonic now, Milliseconds period);
  bool is_outdated(const Database& database, const Object& object) const;
  void make_room();

  shmem::CatalogFacts facts_;
  shmem::DatabaseCounters* outside_ddl_;
  std::map<std::string, Database, std::less<>> databases_;
  std::size_t added_ = 0; // objects since the last make_room()
};

} // namespace weir::child
