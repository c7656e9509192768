// The queries of a health check. Liveness and role need only kRoleQuery. Each of the others may
// fail on its own, and is then tried again later (rule 35).
#pragma once

#include <libpq-fe.h>

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/pgclient/libpq.h"

namespace weir::health {

struct ProbeAnswer;
struct ProbeTarget;

inline constexpr const char* kRoleQuery = "SELECT pg_catalog.pg_is_in_recovery()";

enum class CheckQuery : std::uint8_t {
  WritePosition,
  ReplayPosition,
  ReceivePosition,
  ReplayTime,
  Receiver,
  ReplayBlockers,
  LockWaits,
  Defaults,
  Settings,
  Promotion,
  Sessions,
  Archive,
  Replication,
  InactiveSlots,
  LivingBackends,
  Clients,
  Commits,
  Logical,
  SlotFaults,
  Patroni,
  Terminate,
  SettingsVersion,
  StartTime,
  Control
};

// One statement, without a semicolon.
std::string check_sql(CheckQuery query, const ProbeTarget& target);
// Adds the query's rows to `answer`. Ignores rows of another shape.
void read_check_result(CheckQuery query, const PGresult* result, ProbeAnswer& answer);

// Its result depends on the server's settings alone, so it needs to run again only when the result
// of CheckQuery::SettingsVersion changes. See SettingsSurvey.
bool reads_only_settings(CheckQuery query);

// For commands: runs each query that a regular check of a node in this role makes, and returns
// what that check would find. `execute` blocks until the server has answered.
ProbeAnswer run_check_queries(bool in_recovery,
                              const std::function<LibpqResult(const std::string& sql)>& execute);

// Chooses the optional queries for the checks of one node, and remembers their errors.
class CheckQueries {
public:
  // Call for each new connection.
  void connected();
  // The queries for a check that has found this role, without those that wait for a retry.
  std::vector<CheckQuery> due(const ProbeTarget& target, bool in_recovery, Monotonic now);
  void succeeded(CheckQuery query);
  void failed(CheckQuery query, const std::string& error, Monotonic now);
  // One sentence for each query whose last attempt failed.
  std::vector<std::string> errors() const;

private:
  struct Failure {
    std::string error;
    Milliseconds pause{0};
    Monotonic retry_at{};
  };
  std::map<CheckQuery, Failure> failures_;
  // Of the current connection:
  std::set<CheckQuery> answered_;
  bool was_in_recovery_ = false;
};

} // namespace weir::health
