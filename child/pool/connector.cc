#include "child/pool/connector.h"

#include <algorithm>

#include "child/backend/address_watch.h"
#include "child/backend/internal_query.h"
#include "child/backend/role_finder.h"
#include "child/backend/server_log.h"
#include "child/pool/baseline_query.h"
#include "child/protocol/retry.h"
#include "child/state/login_defaults.h"
#include "common/base/ascii.h"
#include "common/base/log.h"
#include "common/base/server_defaults.h"
#include "common/base/service_settings.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// It has found a later primary first. Until the health check has followed, other connections still
// read on the old one, and would miss its writes.
bool is_ahead_of_health(const Backend& backend) {
  const KnownEndpoint& known = *backend.endpoint();
  return known.by_health &&
         standing_of(known.server, {backend.sighting}, known.purpose) == Standing::Superseded;
}

// Its startup packet hides one of the server's defaults.
bool overrides_results(const BackendKey& key) {
  return std::ranges::any_of(key.fixed, [](const auto& parameter) {
    return std::ranges::count(kResultParameters, parameter.first,
                              [](std::string_view name) { return lower(name); }) > 0;
  });
}

} // namespace

void Connector::open(Job job) {
  Attempt& attempt = attempts_.emplace_back(Attempt{std::move(job), nullptr});
  if (const auto failing = gates_.find(server_of(attempt.backend->home->key));
      failing != gates_.end())
    failing->second.begun(now());
  attempt.overdue = std::make_unique<Timer>(services_.runtime.loop(), on_capacity_);
  attempt.overdue->arm(kSlowLogin);
  attempt.login = std::make_unique<BackendLogin>(
      services_, *attempt.backend, attempt.waiting.secret,
      [this, &attempt](const LoginFailure* failure) { on_login(attempt, failure); });
}

void Connector::on_login(Attempt& attempt, const LoginFailure* failure) {
  const Backend& backend = *attempt.backend;
  if (failure == nullptr && backend.key().is_default() &&
      backend.node() == backend.servers()->writer() &&
      backend.generation == backend.home->generation)
    services_.logins.share_reported(*backend.home->route,
                                    {backend.parameters.begin(), backend.parameters.end()});
  services_.access.record(backend.key(), attempt.waiting.secret, backend, failure);
  services_.runtime.loop().destroy_later(std::move(attempt.login));
  update_gate(backend.home->key, failure);
  if (failure != nullptr) return finish(attempt, Outcome::LoginFailed, *failure);
  log_server_opened(services_.runtime, backend);
  if (backend.servers()->replicates())
    services_.runtime.context().mapping->status().has_logged_in = true;
  services_.roles.offer(backend.key(), attempt.waiting.secret);
  identify(attempt);
}

// After an error the server is unknown, and the connection serves only reads that need no position.
void Connector::identify(Attempt& attempt) {
  const std::string_view sighting = services_.addresses.query_for(*attempt.backend);
  if (sighting.empty() && !services_.roles.must_identify(*attempt.backend))
    return run_connect_query(attempt);
  auto identified = [this, &attempt, sighting,
                     asked_at = monotonic_now()](const InternalResult& result) {
    Backend& backend = *attempt.backend;
    if (result.lost) return query_lost(attempt, result, "the server identity query");
    if (backend.servers()->knows_roles()) services_.roles.on_identified(backend, result, asked_at);
    if (!sighting.empty())
      services_.addresses.on_answer(backend, sighting, result, attempt.waiting.secret);
    if (backend.standing() == Standing::Superseded || is_ahead_of_health(backend))
      return refuse_other_server(attempt);
    run_connect_query(attempt);
  };
  query(attempt, with_safe_path(sighting.empty() ? kIdentityQuery : sighting), identified);
}

// As for a server that is starting, the client waits and the login is repeated.
void Connector::refuse_other_server(Attempt& attempt) {
  const Backend& backend = *attempt.backend;
  LoginFailure failure;
  failure.kind = LoginFailure::Kind::NotUsable;
  failure.error = other_server_error(backend);
  // An address leads to a standby for a moment in most switchovers.
  const bool is_usual = backend.sighting.in_recovery || is_ahead_of_health(backend);
  const log::Level level = is_usual ? log::Level::Log : log::Level::Warning;
  if (!gates_.contains(server_of(backend.home->key)))
    log::print(level, {}, "{}; clients wait for a connection", failure.error.message);
  update_gate(backend.home->key, &failure);
  finish(attempt, Outcome::LoginFailed, failure);
}

// The query may restrict the connection, as SET ROLE does, so no client may use one without it.
void Connector::run_connect_query(Attempt& attempt) {
  const std::string& sql = attempt.backend->home->route->connect_query;
  if (!attempt.backend->key().replication.empty()) return compare_defaults(attempt);
  if (sql.empty()) {
    const LoginInfo* login = services_.logins.find(attempt.backend->key().target());
    const bool has_trigger = login != nullptr && login->has_login_trigger;
    attempt.backend->may_lack_baseline = login == nullptr || !login->defaults_known;
    return has_trigger ? read_baseline(attempt) : compare_defaults(attempt);
  }
  query(attempt, sql, [this, &attempt](const InternalResult& result) {
    if (result.lost) return query_lost(attempt, result, "connect_query");
    if (result.error) return connect_query_failed(attempt, *result.error);
    if (result.status != 'I')
      return connect_query_failed(attempt, make_error(sqlstate::kObjectNotInPrerequisiteState,
                                                      "it has left a transaction open"));
    attempt.backend->home->failing_hosts.clear();
    read_baseline(attempt);
  });
}

void Connector::connect_query_failed(Attempt& attempt, const Error& cause) {
  Backend& backend = *attempt.backend;
  log::warning("connect_query of database \"{}\" failed on node {}: {}", backend.key().database,
               backend.node(), cause.one_line());
  if (skip_host(backend)) return finish(attempt, Outcome::CheckFailed);
  finish(attempt, Outcome::LoginFailed,
         {.kind = LoginFailure::Kind::Refused,
          .error = make_error(cause.sqlstate, "connect_query failed: " + cause.message,
                              cause.detail, cause.hint),
          .authenticated = true});
}

void Connector::read_baseline(Attempt& attempt) {
  record_baseline(services_, *attempt.backend, [this, &attempt](const InternalResult& result) {
    if (result.lost) return query_lost(attempt, result, "the query for its settings");
    compare_defaults(attempt);
  });
}

// False once connect_query has failed on every host.
bool Connector::skip_host(Backend& backend) {
  const auto& route = backend.home->route->server;
  if (!route || route->hosts.size() < 2) return false;
  backend.servers()->on_failed(*backend.home->route, backend.server);
  std::set<std::string>& failing = backend.home->failing_hosts;
  failing.insert(backend.server.host);
  return std::ranges::any_of(route->hosts,
                             [&](const std::string& host) { return !failing.contains(host); });
}

// Only streaming replication gives all servers the same roles. See login_defaults.h.
void Connector::compare_defaults(Attempt& attempt) {
  Backend& backend = *attempt.backend;
  if (!backend.servers()->knows_roles() || !backend.key().replication.empty())
    return finish(attempt, Outcome::Opened);
  if (services_.logins.entry(backend.key().target()).fingerprint_unreadable)
    return finish(attempt, Outcome::Opened);
  auto compare = [this, &attempt](const InternalResult& result) {
    if (result.lost) return query_lost(attempt, result, "the query for its default settings");
    LoginInfo& info = services_.logins.entry(attempt.backend->key().target());
    if (result.error && !is_transient(result.error->sqlstate)) info.fingerprint_unreadable = true;
    finish(attempt, judge_defaults(*attempt.backend, info, only_value(result.rows)));
  };
  // A standby would reject a serializable default.
  query(attempt,
        "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; " + ask_fingerprint(backend.key().user),
        compare);
}

// The fingerprint is read after the login, so it does not prove that the login had a recent change.
Connector::Outcome Connector::judge_defaults(Backend& backend, LoginInfo& info,
                                             std::string_view fingerprint) {
  BackendGroup& group = *backend.home;
  backend.defaults = defaults_id(fingerprint);
  if (backend.login_change < group.oldest_change) return Outcome::Outdated;
  const bool differs = defaults_differ(backend.defaults, defaults_id(info.fingerprint));
  if (services_.cluster.is_primary(backend.node())) {
    if (!differs) return Outcome::Opened;
    services_.logins.on_new_fingerprint(info, fingerprint);
    return Outcome::Outdated;
  }
  if (services_.cluster.nodes().primary < 0) return Outcome::Opened; // nothing can settle a doubt
  const bool has_other_results = !differs && !overrides_results(backend.key()) &&
                                 results_differ(fingerprint, info.fingerprint);
  if (has_other_results && !other_results_.test(static_cast<std::size_t>(backend.node())))
    log::warning(
        "node {} gets no reads of user \"{}\" while its settings differ from the primary's. Compare postgresql.conf and postgresql.auto.conf",
        backend.node(), backend.key().user);
  other_results_.set(static_cast<std::size_t>(backend.node()), has_other_results);
  if (differs || has_other_results) {
    info.check_again = true; // the change may have been made directly on the primary
    info.refresh_is_due = now() >= info.no_refresh_before;
    return Outcome::DefaultsDiffer;
  }
  // If the next check of the primary finds other defaults, this connection becomes outdated.
  backend.login_change =
      std::min(backend.login_change, std::max(info.checked_change, info.oldest_change));
  if (group.oldest_change == 0 || backend.defaults == 0) return Outcome::Opened;
  const bool follows_replay =
      group.defaults_seen_at && *group.defaults_seen_at <= backend.connected_at;
  group.defaults_seen_at = group.defaults_seen_at.value_or(now());
  return follows_replay ? Outcome::Opened : Outcome::Outdated;
}

void Connector::check(Job job) {
  job.backend->prepared.erase(std::string()); // a Query destroys the unnamed statement
  Attempt& attempt = attempts_.emplace_back(Attempt{std::move(job), nullptr});
  query(attempt, check_query(services_.runtime.config()), [this, &attempt](const auto& result) {
    if (!result.lost && !result.error && result.status == 'I')
      return finish(attempt, Outcome::CheckPassed);
    log::info("closing a connection to node {}: server_check_query {}", attempt.backend->node(),
              result.timed_out ? "timed out"
              : result.error   ? result.error->one_line()
                               : "left a transaction open");
    services_.cluster.suspect(attempt.backend->node());
    finish(attempt, Outcome::CheckFailed);
  });
}

void Connector::query(Attempt& attempt, std::string_view sql, InternalQuery::Done then) {
  const Milliseconds limit(services_.cluster.connect_timeout(attempt.backend->node()));
  InternalQuery::start(services_, *attempt.backend, wire::query_message(sql), 1, std::move(then),
                       limit.count() > 0 ? limit : BackendLogin::kDefaultTimeout);
}

void Connector::query_lost(Attempt& attempt, const InternalResult& result, std::string_view what) {
  const char* verb = result.timed_out ? "did not answer" : "closed the connection during";
  LoginFailure failure;
  failure.kind = result.timed_out ? LoginFailure::Kind::Timeout : LoginFailure::Kind::Unreachable;
  failure.error = make_error(sqlstate::kConnectionFailure,
                             fmt::format("{} {} {}", attempt.backend->name(), verb, what));
  const Backend& backend = *attempt.backend;
  backend.servers()->on_failed(*backend.home->route, backend.server);
  update_gate(backend.home->key, &failure);
  finish(attempt, Outcome::LoginFailed, failure);
}

void Connector::finish(Attempt& attempt, Outcome outcome, const LoginFailure& failure) {
  Job job{std::move(attempt.backend), std::move(attempt.waiting)};
  attempts_.remove_if([](const Attempt& one) { return one.backend == nullptr; });
  job.backend->set_user(nullptr);
  done_(std::move(job), outcome, failure);
}

std::size_t Connector::withdraw(const BackendWaiter& waiter) {
  std::size_t count = 0;
  for (Attempt& attempt : attempts_) {
    if (attempt.waiting.waiter != &waiter) continue;
    attempt.waiting.waiter = nullptr;
    attempt.waiting.hold.reset();
    ++count;
  }
  return count;
}

void Connector::abort(int node, bool logins_only, const Error& reason) {
  std::vector<Backend*> affected; // the callbacks change `attempts_`
  for (const Attempt& attempt : attempts_) {
    if (attempt.backend->node() == node && (!logins_only || attempt.login != nullptr))
      affected.push_back(attempt.backend.get());
  }
  for (Backend* backend : affected) {
    if (std::ranges::any_of(attempts_,
                            [&](const Job& job) { return job.backend.get() == backend; }))
      backend->give_up(reason, CloseCause::NodeChanged);
  }
}

std::size_t Connector::waiters() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      attempts_, [](const Job& job) { return job.waiting.waiter != nullptr; }));
}

int Connector::jobs_of(const BackendGroup& group) const {
  return static_cast<int>(std::ranges::count_if(
      attempts_, [&](const Job& job) { return job.backend->home == &group; }));
}

std::optional<Connector::Waiting>
Connector::take_overdue_waiter(const BackendGroup& group,
                               const std::function<bool(const Waiting&)>& chosen) {
  for (Attempt& attempt : attempts_) {
    if (attempt.backend->home != &group || attempt.waiting.waiter == nullptr) continue;
    const bool is_slow = attempt.login != nullptr && !attempt.overdue->armed();
    if (is_slow && chosen(attempt.waiting)) return take_waiter(attempt);
  }
  return std::nullopt;
}

std::vector<Connector::Waiting> Connector::take_pausable_waiters(const BackendGroup& group) {
  std::vector<Waiting> taken;
  for (Attempt& attempt : attempts_) {
    if (attempt.backend->home != &group || attempt.waiting.waiter == nullptr) continue;
    const AcquireRequest& request = attempt.waiting.request;
    if (request.may_wait && !request.finishes_work) taken.push_back(take_waiter(attempt));
  }
  return taken;
}

Connector::Waiting Connector::take_waiter(Job& job) {
  Waiting& own = job.waiting;
  Waiting waiting{own.request, own.key, std::exchange(own.waiter, nullptr), own.secret, own.since};
  waiting.hold = std::move(own.hold);
  return waiting;
}

LoginGate Connector::gate(const PoolKey& pool) const {
  const auto failing = gates_.empty() ? gates_.end() : gates_.find(server_of(pool));
  return failing != gates_.end() ? failing->second : LoginGate();
}

bool Connector::may_login(const PoolKey& pool) const {
  const auto logs_in = [&pool](const Attempt& one) {
    return one.login && one.backend->home->key.same_server(pool);
  };
  return gate(pool).ask(now(), services_.runtime.login_wait()) == LoginGate::Answer::Open &&
         std::ranges::count_if(attempts_, logs_in) < kMaxLogins;
}

void Connector::update_gate(const PoolKey& pool, const LoginFailure* failure) {
  if (failure == nullptr || !failure->is_outage()) {
    end_pause(pool);
    return on_capacity_();
  }
  const bool starting = failure->kind == LoginFailure::Kind::NotUsable;
  const std::chrono::seconds retry(services_.runtime.config().server_login_retry);
  gates_[server_of(pool)].failed(failure->error, starting, now(), retry,
                                 services_.runtime.random().unit());
  if (!starting) services_.cluster.suspect(pool.node);
}

std::optional<AcquireFailure> Connector::cached_failure(const PoolKey& pool) const {
  if (gates_.empty()) return std::nullopt;
  const LoginGate state = gate(pool);
  const LoginGate::Answer answer = state.ask(now(), services_.runtime.login_wait());
  if (answer == LoginGate::Answer::Open) return std::nullopt;
  AcquireFailure failure{AcquireFailure::Kind::Login, {}};
  failure.login.error = login_has_been_failing(state.last_error());
  failure.give_up = answer == LoginGate::Answer::Fail;
  return failure;
}

AcquireFailure Connector::failure_for(const PoolKey& pool, const LoginFailure& failure) const {
  AcquireFailure result{AcquireFailure::Kind::Login, failure};
  result.give_up = gives_up(pool);
  if (result.give_up) result.login.error = login_has_been_failing(failure.error);
  return result;
}

} // namespace weir::child
