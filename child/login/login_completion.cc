#include "child/login/login_completion.h"

#include <algorithm>
#include <utility>

#include "child/backend/internal_query.h"
#include "child/login/startup_request.h"
#include "common/base/invariant.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "parser/pg_version.h"

namespace weir::child {
namespace {

constexpr Milliseconds kFirstPoll{1};
constexpr Milliseconds kDefaultsWithin{500};

// The server accepts any application_name, so it is left out.
std::string startup_set_key(const SessionState::Parameters& parameters) {
  std::string key;
  for (const auto& [name, value] : parameters) {
    if (name != "application_name") key.append(name).append("\x01").append(value).append("\x02");
  }
  return key;
}

} // namespace

LoginCompletion::LoginCompletion(const LoginServices& services, const ClientIdentity& identity,
                                 LoginResult authenticated, Done done, Purpose purpose)
    : services_(services), identity_(identity), purpose_(purpose), done_(std::move(done)),
      result_(std::move(authenticated)), startup_set_(startup_set_key(result_.startup)),
      info_(&services.logins.entry(identity.key.target())) {}

void LoginCompletion::abandon() {
  over_ = true;
  retry_.disarm();
  request_.reset();
  if (internal_ != nullptr) internal_->abandon();
  internal_ = nullptr;
  if (backend_ == nullptr) return;
  const CloseCause cause = backend_->tainted().value_or(CloseCause::ClientEnded);
  services_.backends.discard(std::move(backend_), cause);
}

void LoginCompletion::fail(Error error) {
  if (!over_) done_(weir::fail(std::move(error)));
}

// Each step that has to wait calls this again when it ends.
void LoginCompletion::proceed() {
  if (over_ || internal_ != nullptr || request_ != nullptr) return;
  const bool needs_fresh = release_used_backend();
  load_shared_facts();

  const bool replicates = identity_.is_replication();
  if (replicates && backend_ == nullptr) return open_backend(true);
  if (needs_fresh && !info_->has_parameters()) return open_backend(true);
  if (backend_ == nullptr && lacks_defaults() && another_login_asks_defaults())
    return poll_facts_after(kFirstPoll);
  const bool needs_backend =
      !info_->has_parameters() || lacks_defaults() || !identity_.key.fixed.empty();
  if (needs_backend && backend_ == nullptr) return open_backend(false);
  if (lacks_defaults()) return ask_defaults();
  if (!replicates && must_check_defaults()) return check_defaults();
  services_.logins.load_reported(*info_, result_.verified_at);
  clean_name();
  if (std::string* value = partial_date_style()) return complete_date_style(*value);
  if (!startup_checked_ && !replicates) return check_startup_set();
  welcome();
}

bool LoginCompletion::lacks_defaults() const {
  if (info_->defaults_known || !identity_.key.is_default()) return false;
  if (!info_->defaults_unreadable) return true;
  // A query that keeps failing must not make each login wait for the pool.
  return !asked_defaults_ && (backend_ != nullptr || purpose_ == Purpose::Refresh);
}

bool LoginCompletion::must_check_defaults() const {
  if (defaults_checked_) return false;
  // No client's login waits for the check after a direct change.
  return services_.logins.is_stale(*info_) ||
         (purpose_ == Purpose::Refresh && services_.logins.predates_role_settings(*info_));
}

bool LoginCompletion::another_login_asks_defaults() const {
  return info_->defaults_asked_at != Monotonic{} &&
         services_.runtime.loop().now() - info_->defaults_asked_at < kDefaultsWithin;
}

// A connection that another child's clients have used no longer shows what the server reports at a
// login. Returns true if it was such a connection.
bool LoginCompletion::release_used_backend() {
  if (backend_ == nullptr || info_->has_parameters() || opened_fresh_ ||
      !identity_.key.is_default())
    return false;
  services_.backends.release(std::move(backend_));
  return true;
}

void LoginCompletion::open_backend(bool fresh) {
  opened_fresh_ = fresh;
  auto done = [this](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    request_.reset();
    retry_.disarm();
    if (backend == nullptr) return fail(failure.error);
    backend_ = std::move(backend);
    backend_->set_user(this);
    backend_->resume_reading();
    proceed();
  };
  request_ = std::make_unique<PoolRequest>(services_, identity_.key, result_.secret, fresh, done);
  if (identity_.key.is_default()) poll_facts_after(kFirstPoll);
  request_->start();
}

void LoginCompletion::on_backend_lost(Backend&, const Error&) {
  if (over_) return;
  services_.backends.discard(std::move(backend_), CloseCause::ServerClosed);
  proceed();
}

// `answered` is not called if the connection is lost: the login then goes on with another.
void LoginCompletion::run(std::string messages, int ready_expected, InternalQuery::Done answered) {
  auto done = [this, answered = std::move(answered)](InternalResult& result) {
    internal_ = nullptr;
    if (result.lost) return on_backend_lost(*backend_, *result.error);
    backend_->set_user(this);
    answered(result);
  };
  internal_ = InternalQuery::start(services_, *backend_, std::move(messages), ready_expected,
                                   std::move(done));
}

// What the connection's last client has set would pass for the defaults.
void LoginCompletion::undo_settings() {
  const StateImagePtr has = backend_->applied == Backend::kAsImage
                                ? backend_->image
                                : services_.backends.images().intern(state_.image());
  replay(replay_messages(difference(has.get(), nullptr)), [this](const ParameterList&) {
    backend_->applied = 0;
    backend_->image = nullptr;
    proceed();
  });
}

// `applied` gets the parameters that the server has reported.
void LoginCompletion::replay(ReplayMessages messages,
                             std::function<void(const ParameterList&)> applied) {
  if (messages.ready == 0) return applied({});
  if (messages.discards) backend_->forget_statements();
  backend_->prepared.erase(std::string()); // the messages close it
  run(std::move(messages.bytes), messages.ready,
      [this, applied = std::move(applied)](InternalResult& result) {
        if (result.error) {
          // Its settings are now unknown.
          backend_->taint(CloseCause::SetupFailed);
          return fail(*result.error);
        }
        applied(result.parameters);
      });
}

// Reads the search path and the default transaction modes of this user in this database.
void LoginCompletion::ask_defaults(DefaultsScope scope) {
  if (backend_->applied != 0) return undo_settings();
  const bool first_time = info_->defaults_asked_at == Monotonic{};
  info_->defaults_asked_at = services_.runtime.loop().now();
  auto done = [this, scope, first_time,
               changes = services_.logins.changes()](InternalResult& result) {
    if (result.error && first_time) {
      log::warning("could not read the catalog for user \"{}\" in database \"{}\": {}; pooled "
                   "connections may keep old values after ALTER ROLE or ALTER DATABASE ... SET",
                   identity_.key.user, identity_.key.database, result.error->one_line());
    }
    if (result.error && scope == DefaultsScope::All)
      return ask_defaults(DefaultsScope::SettingsOnly);
    asked_defaults_ = true;
    info_->defaults_unreadable = true;
    if (!result.error && result.rows.size() == 1) on_defaults(result.rows[0], changes);
    proceed();
  };
  run(wire::query_message(defaults_query(identity_.key.user, scope)), 1, std::move(done));
}

void LoginCompletion::on_defaults(const std::vector<std::optional<std::string>>& row,
                                  std::uint64_t changes) {
  std::optional<LoginFindings> found = read_defaults(row, identity_.key.user, *info_);
  if (!found) return;
  info_->defaults_known = true;
  info_->defaults_unreadable = false;
  note_fingerprint(std::move(found->fingerprint), changes);
  if (found->major_version > parser::kGrammarVersion &&
      !services_.runtime.context().mapping->status().warned_of_newer_server.exchange(true))
    log::warning("the server runs PostgreSQL {}, but this build parses the SQL of PostgreSQL {}; "
                 "statements with newer syntax run on the primary",
                 found->major_version, parser::kGrammarVersion);
}

// The fingerprint is current only on a connection to the primary that was opened after `changes`.
void LoginCompletion::note_fingerprint(std::string fingerprint, std::uint64_t changes) {
  if (!services_.cluster.is_primary(backend_->node()) || backend_->login_change < changes) return;
  info_->fingerprint_unreadable = fingerprint.empty();
  info_->fingerprint = std::move(fingerprint);
  info_->checked_change = changes;
  info_->check_again = false;
}

// A statement may have changed the defaults of this login. If it has, the connections that are open
// now must not serve this client or later ones.
void LoginCompletion::check_defaults() {
  int primary = info_->servers->writer();
  if (services_.control.state().paused(identity_.database)) primary = -1;
  if (backend_ == nullptr && primary >= 0) return open_backend(false);
  if (backend_ == nullptr || backend_->node() != primary) { // the next login will check
    defaults_checked_ = true;
    return proceed();
  }
  if (backend_->applied != 0) return undo_settings();
  run(wire::query_message(ask_fingerprint(identity_.key.user)), 1,
      [this, changes = services_.logins.changes(),
       role_settings = services_.logins.role_settings_changes()](InternalResult& result) {
        defaults_checked_ = true;
        info_->checked_role_settings = role_settings;
        const std::string found = result.error ? "" : only_value(result.rows);
        const bool is_same = identity_.key.is_default()
                                 ? found == info_->fingerprint
                                 : role_part(found) == role_part(info_->fingerprint);
        if (found.empty() || !is_same) return defaults_have_changed(found, changes);
        if (identity_.key.fixed.empty()) {
          info_->checked_change = changes;
          info_->check_again = false;
        }
        proceed();
      });
}

void LoginCompletion::defaults_have_changed(std::string_view fingerprint, std::uint64_t changes) {
  const bool was_announced = info_->checked_change < changes;
  if (was_announced) {
    services_.logins.forget_defaults(*info_, changes);
    info_->fingerprint = role_part(fingerprint);
  } else {
    services_.logins.on_new_fingerprint(*info_, fingerprint);
  }
  asked_defaults_ = false; // an older connection has reported outdated values

  if (BackendCache::is_out_of_date(*backend_)) services_.backends.release(std::move(backend_));
  if (backend_ == nullptr) return open_backend(true);
  proceed();
}

// Gives application_name the form that it would have on a direct connection.
void LoginCompletion::clean_name() {
  for (auto& [name, value] : result_.startup) {
    // The identity has it in printable form.
    if (name != "application_name" || value == identity_.application_name) continue;
    const auto version =
        std::ranges::find(info_->parameters, "server_version", &ParameterList::value_type::first);
    value =
        clean_application_name(value, version != info_->parameters.end() ? version->second : "");
  }
}

// A startup value such as ISO takes the order of day and month from the server's configuration, but
// SET would take it from the role or database. Null if those agree.
std::string* LoginCompletion::partial_date_style() {
  const auto found =
      std::ranges::find(result_.startup, "datestyle", &ParameterList::value_type::first);
  const bool is_partial =
      found != result_.startup.end() && found->second.find(',') == std::string::npos;
  return is_partial && sets_date_style(info_->fingerprint) ? &found->second : nullptr;
}

// Only a login with that value shows the result. It is remembered like a startup set.
void LoginCompletion::complete_date_style(std::string& value) {
  const auto use = [this, &value](const std::string& complete) {
    value = complete;
    startup_set_ = startup_set_key(result_.startup);
    proceed();
  };
  const std::string name = "DateStyle=" + value;
  const auto known = info_->startup_sets.find(name);
  if (known != info_->startup_sets.end()) return use(known->second.at(0).second);
  if (backend_ != nullptr) give_backend_back(); // the pool may have room for only one
  date_style_key_ = {identity_.key.database, identity_.key.user, {}, {{"datestyle", value}}};
  auto done = [this, name, use](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    request_.reset();
    if (backend == nullptr) return fail(failure.error);
    const auto reported = backend->parameters.find("DateStyle");
    const std::string complete = reported != backend->parameters.end() ? reported->second : "";
    services_.backends.discard(std::move(backend), CloseCause::Service);
    if (complete.find(',') == std::string::npos)
      return fail(
          make_fatal(sqlstate::kProtocolViolation, "the server has not reported DateStyle"));
    if (info_->startup_sets.size() < kMaxStartupSets)
      info_->startup_sets.emplace(name, ParameterList{{"DateStyle", complete}});
    use(complete);
  };
  request_ = std::make_unique<PoolRequest>(services_, date_style_key_, result_.secret, true, done);
  request_->start();
}

void LoginCompletion::welcome() {
  over_ = true;
  // A session without the defaults reads only on the primary.
  (void)WEIR_INVARIANT(info_->ready() || info_->defaults_unreadable || !identity_.key.is_default());
  const auto application =
      std::ranges::find(result_.startup, "application_name", &ParameterList::value_type::first);
  if (application != result_.startup.end())
    result_.reported.emplace_back("application_name", application->second);
  if (!identity_.key.is_default() && backend_ != nullptr) {
    // Such a connection has parameters of its own, and a walsender reports other ones than a
    // session without a database.
    result_.reported.assign(backend_->parameters.begin(), backend_->parameters.end());
  }
  if (backend_ != nullptr && identity_.key.is_default()) {
    services_.logins.share(*info_);
    give_backend_back();
  }
  // These credentials work, so a refresh need not wait after a refusal of earlier ones.
  info_->no_refresh_before =
      std::min(info_->no_refresh_before, services_.runtime.loop().now() + LoginInfo::kRefreshPause);
  result_.info = info_;
  result_.backend = std::move(backend_);
  done_(std::move(result_));
}

// The login would need a server connection, unless another child has published these facts.
bool LoginCompletion::lacks_facts() const {
  if (!info_->ready() || must_check_defaults()) return true;
  return !startup_checked_ && !info_->startup_sets.contains(startup_set_);
}

void LoginCompletion::load_shared_facts() {
  if (backend_ == nullptr && identity_.key.is_default() && lacks_facts())
    services_.logins.load_shared(*info_, startup_set_);
}

// A login stops waiting for a connection once another login has obtained the facts.
void LoginCompletion::poll_facts_after(Milliseconds delay) {
  retry_.set(services_.runtime.loop(), [this, delay] {
    load_shared_facts();
    if (request_ != nullptr && lacks_facts())
      return poll_facts_after(std::min(2 * delay, Milliseconds(100)));
    request_.reset();
    proceed();
  });
  retry_.arm(delay);
}

// The server may reject a startup parameter or report it in another form. It is asked once for each
// set of parameters, so the next client with the same set needs no server.
void LoginCompletion::check_startup_set() {
  if (const auto known = info_->startup_sets.find(startup_set_);
      known != info_->startup_sets.end()) {
    result_.reported = known->second;
    startup_checked_ = true;
    return proceed();
  }
  if (backend_ == nullptr) return open_backend(false);
  state_.set_startup_parameters(result_.startup);
  for (const auto& parameter : result_.startup)
    backend_->custom_settings |= parser::setting_bit(parameter.first);
  ReplayMessages messages;
  if (backend_->applied == Backend::kAsImage) {
    const StateImagePtr wanted = services_.backends.images().intern(state_.image());
    messages = replay_messages(difference(backend_->image.get(), wanted.get()));
  } else {
    messages = replay_messages(state_.difference(backend_->applied));
  }
  replay(std::move(messages), [this](const ParameterList& told) { startup_set_applied(told); });
}

// A connection that already had some of the values does not report them again, so `told` alone is
// not enough.
void LoginCompletion::startup_set_applied(const ParameterList& told) {
  backend_->applied = state_.version();
  for (const auto& [name, value] : backend_->parameters) {
    if (name == "application_name" || describes_server(name)) continue;
    const auto is_name = [&own = name](const auto& parameter) { return parameter.first == own; };
    const auto usual = std::find_if(info_->parameters.begin(), info_->parameters.end(), is_name);
    const bool differs = usual == info_->parameters.end() || usual->second != value;
    if (differs || std::any_of(told.begin(), told.end(), is_name))
      result_.reported.emplace_back(name, value);
  }
  if (info_->startup_sets.size() < kMaxStartupSets)
    info_->startup_sets.emplace(startup_set_, result_.reported);
  startup_checked_ = true;
  proceed();
}

// A client holds no connection before its first statement, also in session pooling. The
// connection's image tells its next user which settings to undo.
void LoginCompletion::give_backend_back() {
  Backend& backend = *backend_;
  if (backend.status != 'I' || !backend.alive())
    return services_.backends.discard(std::move(backend_), CloseCause::SetupFailed);
  if (backend.applied == state_.version()) {
    backend.image = services_.backends.images().intern(state_.image());
    backend.applied = Backend::kAsImage;
  }
  if (backend.applied != 0 && backend.applied != Backend::kAsImage)
    return services_.backends.release(std::move(backend_));
  services_.backends.give_back(std::move(backend_));
}

} // namespace weir::child
