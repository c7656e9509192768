// Looks up in the catalog the names that statements used, through ServiceClient. The answers go to
// shared memory for all children. Waiting sessions are woken after each answer and each failure.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "analysis/catalog/catalog_graph.h"
#include "child/backend/service_client.h"
#include "child/routing/catalog_watch.h"
#include "child/routing/quick_stage.h"
#include "child/runtime/wait_queue.h"

namespace weir::child {

// The clock of shmem::CatalogFacts, in seconds.
inline std::uint32_t fact_time(Monotonic now) {
  return static_cast<std::uint32_t>(monotonic_milliseconds(now) / 1000);
}

class CatalogLookup {
public:
  CatalogLookup(const BackendServices& services, WaitQueue& waiters);

  // Asks for NAMES of DATABASE, each once; never waits. At once where a read waits for the answer
  // to leave the primary, or a lent connection to be given back; else, since a question holds back
  // what VACUUM may remove, in a pause of new names.
  void want(const std::string& database, std::span<const lb::Missing> names);
  // False if these names cannot be looked up, or the last lookup in the database failed. A session
  // must then not keep a server connection while it waits for them.
  bool will_answer(const std::string& database, std::span<const lb::Missing> names) const;
  // False if there is no service user, or its last lookup in the database failed.
  bool has_service_login(const std::string& database) const;
  // One of the names took much work last time, usually because many schemas have it. Such lookups
  // are spaced out, so a session must neither wait for them nor run them itself.
  bool is_expensive(const std::string& database, std::span<const lb::Missing> names) const;
  // NAME was used, though the catalogue is said not to have it: it may be younger than that answer.
  // True: it is asked for anew; false: it was, and is not there.
  bool ask_again(const std::string& database, const lb::Missing& name);
  // Something ran in DATABASE that may have changed its catalogue without telling so: a procedure,
  // a trigger, a function. The catalogue is compared with what it was, soon, and all facts are
  // doubted if it is another.
  void suspect(const std::string& database);
  // Shares facts whose lookup began at `epoch`.
  void publish(const std::string& database, std::uint64_t epoch,
               std::span<const lb::CatalogFact> facts);
  // Asks what was put off; once a second.
  void sweep(Monotonic now);
  // The primary is another one, or gone.
  void primary_changed();
  // Any child has called suspect(), and the facts may still be the old ones.
  bool is_suspect(const std::string& database, std::int64_t now_ms) const;
  CatalogWatch& watch() { return watch_; }

private:
  struct Database {
    std::string name;
    std::vector<lb::Missing> wanted;
    std::unique_ptr<lb::CatalogGraph> graph;   // the names that are being looked up
    std::set<lb::Missing> known;               // wanted or in the graph
    std::set<lb::Missing> doubted;             // asked for anew
    std::map<lb::Missing, Monotonic> rejected; // by the server: not asked for until then
    std::set<lb::Missing> expensive;           // see is_expensive()
    std::vector<lb::Missing> postponed;        // expensive names that are wanted
    Monotonic::duration spent{};               // on the graph, and not yet added to rest_until
    Monotonic rest_until{};                    // no expensive lookup starts before
    std::uint64_t seen_changes = UINT64_MAX;
    Monotonic changed_at{}; // when seen_changes was first seen
    // names at the head of `wanted` to be asked each alone: together they failed
    std::size_t one_by_one = 0;
    QuickStage quick;
    bool busy = false;
    bool failing = false;
    bool has_answered = false;    // the service user has logged in at some time
    bool checks_versions = false; // a query of CatalogWatch is running
    bool version_check_fails = false;
    bool suspect = false;               // the catalogue may have changed
    bool checks_suspicion = false;      // in the running query
    bool skipped = false;               // another child has made the running query unnecessary
    std::string fingerprint;            // of the catalogue when it was compared last; empty: never
    Monotonic compare_at{};             // not before
    Monotonic::duration compare_time{}; // of the last comparison
    Monotonic sent_at{};
    Monotonic graph_since{};
    std::uint64_t epoch = 0; // of the shared facts at graph_since
    Monotonic retry_at{};
    std::chrono::seconds timeout_pause{}; // doubles until a lookup is complete
    Monotonic waits_since{}; // where names are put off: the first of those that wait was met
    Monotonic last_name{};   // ... and the last
  };

  Database& entry(const std::string& name);
  void sweep_direct(Monotonic now);
  void check_versions(Monotonic now);
  void retry_service(Database& database, Monotonic now);
  void run(Database& database);
  void resume_postponed(Database& database, Monotonic now);
  ServiceQuery lookup(const Database& database, std::string sql) const;
  // `sql` needs lb::catalog_preparation(), and `unprepared` does the same without.
  ServiceQuery prepared_lookup(const Database& database, std::string sql,
                               std::string_view unprepared) const;
  void send(Database& database, ServiceQuery query, ServiceClient::Done done);
  bool is_known(const Database& database, const lb::Missing& name) const;
  bool still_needed(const Database& database) const;
  void admit(Database& database);
  void take_facts(Database& database);
  void drop_graph(Database& database);
  bool ask_quickly(Database& database);
  void ask(Database& database);
  void compared(Database& database, const Result<QueryRows>& rows);
  void answered(Database& database, const Result<QueryRows>& rows);
  void give_up(Database& database, std::string_view cause);

  const BackendServices& services_;
  WaitQueue& waiters_;
  const shmem::CatalogFacts facts_;
  CatalogWatch watch_;
  std::map<std::string, Database> databases_;
  std::set<std::string> unchecked_suspects_; // databases whose catalog cannot be compared
  Monotonic flush_at_{};
  bool asked_standby_ = false;
  CallbackGuard guard_;
};

} // namespace weir::child
