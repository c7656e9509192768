#include "child/login/lookup_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "child/admin/console_view.h"
#include "child/login/auth_query.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/database_route.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// Longer than an idle service connection stays open, so that each round tests a new login.
constexpr Milliseconds kRoundPeriod{4000};
constexpr Milliseconds kEarlyRound{1000};
constexpr Milliseconds kBetweenDatabases{20};
constexpr int kFailedRoundsToReport = 2;

// Stands for every database that has no entry of its own, as in [databases].
constexpr const char* kOtherDatabases = "*";

bool auth_type_uses_lookup(config::AuthType type) {
  using enum config::AuthType;
  return type != Any && type != Ldap && type != Pam;
}

// The error that the lookup would have for any user.
std::optional<Error> general_failure(const Result<QueryRows>& rows) {
  if (!rows) {
    // A data exception or a RAISE in the lookup function can depend on the user's name.
    const std::string& code = rows.error().sqlstate;
    if (code.starts_with("22") || code.starts_with("P0")) return std::nullopt;
    return rows.error();
  }
  if (rows->empty() || rows->front().size() == 2) return std::nullopt;
  return make_error(sqlstate::kInternalError, "it does not return 2 columns");
}

// Whether both lookups log in to the same servers as the same role.
bool same_account(const config::Config& config, const std::string& user,
                  const std::string& database, const config::EffectiveAuthQuery& other) {
  const auto first = config::database_route(config, database);
  const auto second = config::database_route(config, other.database);
  return user == other.user && first && second && first->hosts == second->hosts &&
         first->port == second->port;
}

} // namespace

LookupMonitor::LookupMonitor(const BackendServices& services) : services_(services) {
  if (services.runtime.config().http_port != 0) next_round_.arm(kEarlyRound);
}

bool LookupMonitor::is_responsible() const {
  const process::RoleContext& context = services_.runtime.context();
  for (int slot = 0; slot <= context.slot; ++slot) {
    if (context.mapping->child_row(slot).running()) return slot == context.slot;
  }
  return false;
}

void LookupMonitor::start_round() {
  const config::Config& config = services_.runtime.config();
  untried_.clear();
  problem_.clear();
  must_list_ = false;
  if (!is_responsible() || !auth_type_uses_lookup(services_.runtime.modes().auth_type))
    return end_round({});
  if (config.connect_on_demand && last_working_ && failed_rounds_ == 0) return end_round({});
  for (const auto& [name, entry] : config.settings.databases) {
    if (name != kOtherDatabases) untried_.push_back(name);
  }
  if (config::database_route(config, kOtherDatabases)) {
    const auto lookup = config::effective_auth_query(config, kOtherDatabases);
    must_list_ = !lookup.user.empty() && lookup.database == kOtherDatabases;
    if (!must_list_) untried_.emplace_back(kOtherDatabases);
  }
  const bool some_need_no_lookup = std::ranges::any_of(untried_, [&](const std::string& name) {
    return config::effective_auth_query(config, name).user.empty();
  });
  if (some_need_no_lookup) return end_round({});
  if (last_working_ && (must_list_ || std::erase(untried_, *last_working_) > 0))
    untried_.push_front(*last_working_);
  try_next();
}

void LookupMonitor::try_next() {
  if (untried_.empty())
    return std::exchange(must_list_, false) ? list_databases() : end_round(problem_);
  const std::string database = std::move(untried_.front());
  untried_.pop_front();
  const config::Config& config = services_.runtime.config();
  const config::EffectiveAuthQuery lookup = config::effective_auth_query(config, database);
  const shmem::PoolerState& control = services_.control.state();
  // During PAUSE, logins wait and do not fail. The user is empty only after a reload.
  if (control.paused(lookup.database) || lookup.user.empty()) return end_round({});
  const bool usable = !admin::is_console(lookup.database) &&
                      config::database_route(config, lookup.database) &&
                      !control.of(lookup.database).disabled;
  if (!usable) {
    return note_failure(lookup.user, lookup.database,
                        make_error(sqlstate::kInvalidCatalogName,
                                   "that database is reserved, disabled or not in [databases]"));
  }
  run(make_auth_query(lookup, lookup.user),
      [this, database, lookup](const Result<QueryRows>& rows) {
        if (const auto failure = general_failure(rows))
          return note_failure(lookup.user, lookup.database, *failure);
        last_working_ = database;
        end_round({});
      });
}

void LookupMonitor::list_databases() {
  const config::Config& config = services_.runtime.config();
  const auto route = config::database_route(config, kOtherDatabases);
  const std::string& monitor = services_.credentials.service_user();
  const bool as_monitor = route && !route->direct() && !monitor.empty();
  const BackendKey login =
      as_monitor
          ? BackendKey{config.sr_check_database, monitor, {}, {}, true}
          : BackendKey{
                "postgres", config::effective_auth_query(config, kOtherDatabases).user, {}, {}};
  ServiceQuery query{
      login,
      "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND NOT datistemplate",
      {}};
  run(std::move(query), [this, login, as_monitor](const Result<QueryRows>& rows) {
    if (!rows) {
      // Without the list, only a wrong password proves that the lookup fails in every database.
      const bool proven = !as_monitor && rows.error().sqlstate == sqlstate::kInvalidPassword;
      return proven ? note_failure(login.user, login.database, rows.error()) : end_round({});
    }
    for (const auto& row : *rows) untried_.push_back(row.at(0).value_or(""));
    next_database_.arm(kBetweenDatabases);
  });
}

void LookupMonitor::run(ServiceQuery query, ServiceClient::Done done) {
  // A startup packet that differs from the clients' lookups gets its own connection. Theirs can
  // stay open long after the role has lost the right to log in.
  query.login.fixed.emplace_back("application_name", "pgweir service");
  services_.service_client.run(std::move(query), guard_, std::move(done));
}

void LookupMonitor::note_failure(const std::string& user, const std::string& database,
                                 const Error& error) {
  if (problem_.empty())
    problem_ = fmt::format(R"(auth_query fails as user "{}" in database "{}": {})", user, database,
                           error.message);
  // A wrong password or an unreachable server is the same for every database there.
  if (error.sqlstate == sqlstate::kInvalidPassword ||
      error.sqlstate == sqlstate::kCannotConnectNow) {
    const config::Config& config = services_.runtime.config();
    std::erase_if(untried_, [&](const std::string& name) {
      return same_account(config, user, database, config::effective_auth_query(config, name));
    });
  }
  next_database_.arm(kBetweenDatabases);
}

void LookupMonitor::end_round(const std::string& problem) {
  failed_rounds_ = problem.empty() ? 0 : std::min(failed_rounds_ + 1, kFailedRoundsToReport);
  const bool confirmed = problem.empty() || failed_rounds_ == kFailedRoundsToReport;
  next_round_.arm(confirmed ? kRoundPeriod : kEarlyRound);
  if (!confirmed || !is_responsible()) return;
  auto& published = services_.runtime.context().mapping->login_problem();
  shmem::LoginProblem text;
  published.read(text);
  if (text.view().empty() && !problem.empty()) log::warning("clients cannot log in: {}", problem);
  if (!text.view().empty() && problem.empty())
    log::warning("auth_query works again, so clients can log in");
  text.assign(problem);
  published.publish(text);
}

} // namespace weir::child
