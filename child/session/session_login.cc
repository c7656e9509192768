#include "child/session/session_login.h"

#include "child/login/client_log.h"
#include "child/pool/leases.h"
#include "common/admin/show_version.h"
#include "common/base/sqlstate.h"
#include "common/config/effective.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

std::string describe_console_user(const ClientIdentity& client) {
  const std::string port = client.is_local() ? "" : fmt::format(" port {}", client.peer_port);
  return fmt::format("{} at {}{} on the console", client.user, client.peer, port);
}

void encode_console_parameters(std::string& out, const config::Config& config) {
  static constexpr std::pair<std::string_view, std::string_view> kFixed[] = {
      {"client_encoding", "UTF8"}, {"server_encoding", "UTF8"},
      {"DateStyle", "ISO"},        {"TimeZone", "GMT"},
      {"integer_datetimes", "on"}, {"standard_conforming_strings", "on"},
      {"is_superuser", "on"}};
  wire::encode_parameter_status(out, "server_version", admin::console_version(config));
  for (const auto& [name, value] : kFixed) wire::encode_parameter_status(out, name, value);
}

// Drivers read them to adapt to a pooler.
void encode_pgbouncer_parameters(std::string& out, const config::Config& config,
                                 config::PoolMode mode) {
  const std::string_view release = admin::kPgBouncerRelease;
  wire::encode_parameter_status(out, "pgbouncer.version", release.substr(release.find(' ') + 1));
  wire::encode_parameter_status(out, "pgbouncer.max_prepared_statements",
                                std::to_string(config.max_prepared_statements));
  wire::encode_parameter_status(out, "pgbouncer.pool_mode", config::enum_word(mode));
}

} // namespace

void SessionLogin::start() {
  login_ = std::make_unique<ClientLogin>(client_.services, connection_, client_.identity,
                                         [this](LoginResult& login) { welcome(login); });
}

void SessionLogin::abandon() {
  if (login_ != nullptr) login_->abandon();
  if (console_ != nullptr) console_->abandon();
}

void SessionLogin::welcome(LoginResult& login) {
  std::string out;
  out.reserve(1024);
  const bool is_console = login.console != ConsoleAccess::None;
  if (!(is_console ? begin_console(login, out) : begin_session(login, out))) return;
  client_.traffic.begin(client_.statistics_row());
  client_.cancel_key = client_.services.host.new_cancel_key(slot_);
  wire::encode_backend_key_data(out, client_.cancel_key.pid, client_.cancel_key.secret);
  if (const std::string& text = client_.config().login_notify_message; !text.empty())
    wire::encode_notice(
        out, {Severity::Notice, std::string(sqlstate::kSuccessfulCompletion), text, {}, {}});
  wire::encode_ready_for_query(out, 'I');
  connection_.write(out);
  connection_.stream().uncork();
  client_.loop().destroy_later(std::move(login_));
  requests_.on_welcomed();
  connection_.resume_input();
  log_client_accepted(client_.services.runtime, client_.log_context());
}

void SessionLogin::open_console(ConsoleAccess access) {
  const ClientIdentity& identity = client_.identity;
  console_ = std::make_unique<ConsoleClient>(
      client_.services.console, connection_, client_.traffic,
      ConsoleUser{access, describe_console_user(identity), identity.database});
}

void SessionLogin::continue_console(ConsoleAccess access, const ConsoleClient::Texts& statements) {
  open_console(access);
  console_->define(statements);
  client_.traffic.resume(client_.statistics_row());
  requests_.on_welcomed();
}

bool SessionLogin::begin_console(const LoginResult& login, std::string& out) {
  const ClientIdentity& identity = client_.identity;
  connection_.write(login.auth_reply);
  const bool has_limits =
      login.console == ConsoleAccess::Stats && client_.modes().pgbouncer.limits_stats_users;
  const auto allowed = config::effective_client(client_.config(), identity.database, identity.user);
  if (has_limits && !may_continue(beyond_limits(allowed))) return false;
  open_console(login.console);
  encode_console_parameters(out, client_.config());
  return true;
}

bool SessionLogin::begin_session(LoginResult& login, std::string& out) {
  const SessionServices& services = client_.services;
  SessionParts& parts = requests_.parts();
  const std::string& database = client_.identity.database;
  const std::string& user = client_.identity.user;
  client_.secret = std::move(login.secret);
  client_.check_deferred = login.check_deferred;
  client_.login = std::move(login.info);
  client_.servers = login.backend != nullptr ? login.backend->servers() : client_.login->servers;
  parts.core.restrict_messages();
  if (!client_.identity.is_replication()) {
    client_.pool_mode = client_.route().pool.pool_mode;
    if (!client_.shares_connections()) client_.shared_status().session_pool_used = true;
  }
  if (login.backend != nullptr) requests_.hold(std::move(login.backend));
  if (!may_continue(parts.pooling.choose_route(connection_.stream().fd()))) return false;
  connection_.write(login.auth_reply); // after this, libpq would not try its next host
  const config::RuntimeOverrides overrides =
      services.backends.leases().overrides_for(database, user);
  const bool has_limits_of_route =
      user == client_.route().user && overrides == config::RuntimeOverrides();
  const config::EffectiveClient allowed =
      has_limits_of_route ? client_.route().client
                          : config::effective_client(client_.config(), database, user, overrides);
  if (!may_continue(beyond_limits(allowed))) return false;
  if (client_.standby_only) { // see standby_writes.h
    std::erase_if(login.reported, [](const auto& one) { return one.first == kReadOnlyDefault; });
    login.reported.emplace_back(kReadOnlyDefault, "on");
  }
  parts.core.on_login(login, out);
  if (client_.modes().pgbouncer.reports_pooler_parameters)
    encode_pgbouncer_parameters(out, client_.config(), client_.pool_mode);
  parts.tracking.effects.on_settings_changed();
  if (client_.shares_connections()) parts.reads.judge_session();
  services.host.on_idle();
  return true;
}

// max_db_client_connections and max_user_client_connections. The client counts itself first: of two
// that come at the same time and are one too many together at least one is refused.
std::optional<Error> SessionLogin::beyond_limits(const config::EffectiveClient& allowed) const {
  if (allowed.max_db_client_connections == config::kNoLimit &&
      allowed.max_user_client_connections == config::kNoLimit)
    return std::nullopt;
  const ClientIdentity& identity = client_.identity;
  requests_.parts().statistics.report.publish(slot_);
  const SharedRows::Clients clients =
      client_.services.rows.count_clients(identity.database, identity.user);
  const bool of_database = clients.of_database > allowed.max_db_client_connections;
  if (!of_database && clients.of_user <= allowed.max_user_client_connections) return std::nullopt;
  const char* name = of_database ? "max_db_client_connections" : "max_user_client_connections";
  return make_fatal(
      sqlstate::kTooManyConnections, fmt::format("client connections exceeded ({})", name),
      fmt::format(
          "{} is {} for {} \"{}\".", name,
          of_database ? allowed.max_db_client_connections : allowed.max_user_client_connections,
          of_database ? "database" : "user", of_database ? identity.database : identity.user));
}

bool SessionLogin::may_continue(std::optional<Error> error) {
  if (error) connection_.fail(std::move(*error));
  return !requests_.parts().core.closing();
}

} // namespace weir::child
