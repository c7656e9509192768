#include "child/session/client_session.h"

#include "child/console/console_client.h"
#include "child/login/client_log.h"
#include "child/login/client_login.h"
#include "child/login/deferred_check.h"
#include "child/login/failure_cause.h"
#include "child/pool/leases.h"
#include "child/protocol/pgbouncer_errors.h"
#include "common/admin/show_version.h"
#include "common/base/sqlstate.h"
#include "common/config/effective.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// max_db_client_connections and max_user_client_connections. The client counts itself first: of two
// that come at the same time and are one too many together at least one is refused.
std::optional<Error> beyond_limits(const SessionServices& services, const ClientSession& session,
                                   const config::EffectiveClient& allowed) {
  if (allowed.max_db_client_connections == config::kNoLimit &&
      allowed.max_user_client_connections == config::kNoLimit)
    return std::nullopt;
  const ClientIdentity& identity = session.identity();
  session.publish();
  const SharedRows::Clients clients = services.rows.count_clients(identity.database, identity.user);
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
  wire::encode_parameter_status(out, "pgbouncer.pool_mode", config::pool_mode_text(mode));
}

} // namespace

ClientSession::ClientSession(const SessionServices& services, int slot, UniqueFd fd,
                             std::string peer, int peer_port)
    : slot_(slot), client_(services, services.host.next_session_number()),
      stream_(client_.loop(), std::move(fd), *this) {
  client_.connected_epoch = epoch_seconds(wall_now());
  client_.identity.peer = std::move(peer);
  client_.identity.peer_port = peer_port;
  client_.identity.serial = services.runtime.next_serial();
  core_.timers.on_activity(client_.now());
  login_ = std::make_unique<ClientLogin>(services, static_cast<ClientConnection&>(*this),
                                         client_.identity,
                                         [this](LoginResult& login) { welcome(login); });
}

ClientSession::ClientSession(const SessionServices& services, int slot, Transport transport,
                             SessionSnapshot snapshot, Monotonic active_at)
    : slot_(slot), client_(services, snapshot.number != 0 ? snapshot.number
                                                          : services.host.next_session_number()),
      stream_(client_.loop(), std::move(transport), *this) {
  core_.phase = ClientState::Idle;
  client_.restore(snapshot);
  restrict_messages();
  core_.restore(snapshot);
  tracking_.restore(snapshot);
  routing_.restore(snapshot, active_at);
  prepared_.restore(snapshot);
  core_.timers.on_activity(active_at);
  core_.timers.schedule();
}

ClientSession::~ClientSession() = default;

void ClientSession::welcome(LoginResult& login) {
  std::string out;
  out.reserve(1024);
  if (login.console != ConsoleAccess::None) {
    stream_.write(login.auth_reply);
    const auto allowed =
        config::effective_client(client_.config(), identity().database, identity().user);
    if (auto error =
            login.console == ConsoleAccess::Stats && client_.modes().pgbouncer.limits_stats_users
                ? beyond_limits(client_.services, *this, allowed)
                : std::nullopt)
      return fail(std::move(*error));
    console_ = std::make_unique<ConsoleClient>(
        client_.services.console, static_cast<ClientConnection&>(*this), client_.traffic,
        ConsoleUser{login.console, describe_console_user(identity()), identity().database});
    encode_console_parameters(out, client_.config());
  } else if (!begin_session(login, out)) {
    return;
  }
  client_.traffic.begin(client_.statistics_row());
  client_.cancel_key = client_.services.host.new_cancel_key(slot_);
  wire::encode_backend_key_data(out, cancel_key().pid, cancel_key().secret);
  if (const std::string& text = client_.config().login_notify_message; !text.empty())
    wire::encode_notice(
        out, {Severity::Notice, std::string(sqlstate::kSuccessfulCompletion), text, {}, {}});
  wire::encode_ready_for_query(out, 'I');
  stream_.write(out);
  stream_.uncork();
  client_.loop().destroy_later(std::move(login_));
  set_phase(ClientState::Idle);
  release();
  resume_input();
  log_client_accepted(client_.services.runtime, client_.log_context());
}

bool ClientSession::begin_session(LoginResult& login, std::string& out) {
  const SessionServices& services = client_.services;
  const std::string& database = identity().database;
  const std::string& user = identity().user;
  client_.secret = std::move(login.secret);
  client_.check_deferred = login.check_deferred;
  client_.login = std::move(login.info);
  client_.servers = login.backend != nullptr ? login.backend->servers() : client_.login->servers;
  restrict_messages();
  if (!identity().is_replication()) {
    client_.pool_mode = client_.route().pool.pool_mode;
    if (!client_.shares_connections())
      services.runtime.context().mapping->status().session_pool_used = true;
  }
  if (login.backend != nullptr) hold(std::move(login.backend));
  if (auto error = pooling_.choose_route(fd())) fail(std::move(*error));
  if (closing()) return false;
  stream_.write(login.auth_reply); // after this, libpq would not try its next host
  const auto allowed = config::effective_client(
      client_.config(), database, user, services.backends.leases().overrides_for(database, user));
  if (auto error = beyond_limits(services, *this, allowed)) fail(std::move(*error));
  if (closing()) return false;
  core_.on_login(login, out);
  if (client_.modes().pgbouncer.reports_pooler_parameters)
    encode_pgbouncer_parameters(out, client_.config(), client_.pool_mode);
  tracking_.on_login();
  if (client_.shares_connections()) reads_.judge_session();
  services.host.on_idle();
  return true;
}

// While the pause lasts, pgweir's own SHOW and PGPOOL commands are answered without the check.
bool ClientSession::awaits_login_check(Batch& batch) {
  reads_.suspend();
  if (client_.services.control.state().paused(identity().database)) {
    local_.resolve(batch);
    if (local_.is_own_command(batch)) return false;
  }
  set_phase(ClientState::AwaitBackend);
  if (login_check_ == nullptr) {
    login_check_ = std::make_unique<DeferredCheck>(
        client_.services, identity(), client_.secret,
        [this](const Status& outcome) { on_login_checked(outcome); });
  }
  return true;
}

void ClientSession::on_login_checked(const Status& outcome) {
  login_check_.reset();
  // The statement was canceled. The next one starts another check.
  if (core_.phase != ClientState::AwaitBackend) return;
  if (!outcome) {
    client_.write_log(log::Level::Log, "login failed: {}", outcome.error().message);
    count_failed_login(client_.services.runtime, failure_cause({outcome.error().sqlstate}));
    return fail(outcome.error());
  }
  client_.check_deferred = false;
  set_phase(ClientState::Idle);
  run();
}

void ClientSession::resume_input() {
  core_.timers.on_activity(client_.now());
  resume();
}

void ClientSession::config_changed() {
  client_.overrides.rebase(client_.services.runtime.config(), client_.is_administrator());
  reads_.suspend();
  if (client_.login == nullptr || closing()) return;
  if (!client_.route().server) return kill("database removed");
  restrict_messages();
  prepared_.on_config_changed();
  routing_.on_config_changed();
  if (tracking_.listens()) resume(); // its channels may be on another server now
  if (between_transactions()) follow_route();
}

void ClientSession::restrict_messages() {
  core_.reader.restrict(client_.config().max_packet_size, client_.config().disable_pqexec);
}

void ClientSession::keep_told(const LoginInfo& info) {
  if (client_.login == &info) core_.parameters.copy_shared_values();
}

// Like a server, pgweir still answers a client that has only closed its sending side.
void ClientSession::on_end_of_input(Stream::Outcome outcome) {
  if (outcome == Stream::Outcome::Failed && tls() != nullptr && tls()->rejected()) {
    client_.write_log(log::Level::Log, "TLS connection from client failed: {}", tls()->error());
    if (login_ != nullptr) count_failed_login(client_.services.runtime, shmem::LoginFailure::Tls);
  }
  stream_.send_queued();
  if (outcome != Stream::Outcome::Closed || stream_.broken() || !owes_replies())
    return end("the client closed the connection without a Terminate message");
  if (core_.half_close.active()) return;
  core_.half_close.begin(client_.now());
  client_.services.host.set_deadline(client_.now() + HalfClose::kCheckInterval);
  stream_.pause_reading();
}

bool ClientSession::owes_replies() const {
  if (login_ != nullptr) return false;
  if (stream_.pending() > 0 || (core_.reader.has_input() && (blocked() || scheduler_.due())))
    return true;
  return console_ != nullptr ? console_->busy() : relay_.owes_replies();
}

void ClientSession::shut_down() {
  kill("terminating connection due to administrator command");
}

void ClientSession::kill(std::string_view why) {
  kill(make_fatal(sqlstate::kAdminShutdown, std::string(why)));
}

void ClientSession::kill(Error error) {
  recovery_.abort_work();
  fail(std::move(error));
}

void ClientSession::fail(Error error) {
  if (closing()) return;
  if (login_ != nullptr) login_->count_refusal(error);
  error.severity = Severity::Fatal;
  // libpq tries its next host only after this SQLSTATE.
  const bool is_unavailable = login_ != nullptr && error.sqlstate == sqlstate::kCannotConnectNow;
  if (client_.services.runtime.pgbouncer_errors()) error = as_pgbouncer(std::move(error));
  if (is_unavailable) error.sqlstate = sqlstate::kCannotConnectNow;
  stream_.uncork();
  // A script that sees the error may read the log at once.
  const bool cut_off = core_.output.sent_partial_message();
  if (cut_off) {
    client_.write_log(log::Level::Log, "disconnecting the client in the middle of a response: {}",
                      error.one_line());
  } else {
    log_client_error(client_.services.runtime, client_.log_context(), error);
  }
  end(error.message, cut_off ? nullptr : &error);
}

void ClientSession::end(std::string_view why) {
  end(why, nullptr);
}

void ClientSession::end(std::string_view why, const Error* last) {
  if (closing()) return;
  log_client_closed(client_.services.runtime, client_.log_context(), why,
                    epoch_seconds(wall_now()) - client_.connected_epoch, client_.login != nullptr);
  if (last != nullptr) {
    core_.output.error(*last);
    stream_.discard_input(); // closing with unread input would discard the error
  }
  statistics_.on_end();
  reads_.abandon();
  set_phase(ClientState::Closing);
  if (login_ != nullptr) login_->abandon();
  login_check_.reset();
  if (console_ != nullptr) console_->abandon();
  tracking_.on_end();
  recovery_.on_end();
  setup_.on_lost();
  routing_.on_end();
  stream_.close();
  client_.services.waiters.remove(*this);
  client_.services.host.on_closed(slot_);
}

bool ClientSession::can_sleep() const {
  const bool quiet = stream_.reading() && stream_.pending() == 0 && !stream_.broken() &&
                     !stream_.has_buffered_input();
  if (!between_transactions() || !quiet || client_.login == nullptr) return false;
  const bool is_ordinary = !identity().is_replication() && client_.overrides.config() == nullptr &&
                           !ends_after_transaction_;
  const bool fits_snapshot =
      core_.can_save() && local_.can_save() && tracking_.can_save() && prepared_.can_save();
  return scheduler_.idle() && is_ordinary && fits_snapshot;
}

std::optional<std::string> ClientSession::snapshot(For whom) const {
  // Encoding copies everything, and the result would be too large to keep or send.
  constexpr std::size_t kMaxMemory = 8U << 20U;
  SessionSnapshot snapshot;
  if (relay_.session_memory() > kMaxMemory || !core_.save(snapshot)) return std::nullopt;
  client_.save(snapshot);
  tracking_.save(snapshot);
  routing_.save(snapshot);
  prepared_.save(snapshot);
  if (whom == For::ThisProcess) snapshot.number = client_.number;
  if (whom == For::Another) snapshot.pair = facts_of_pair(*client_.login);
  std::string bytes;
  encode_snapshot(bytes, snapshot);
  return bytes;
}

Transport ClientSession::leave() {
  WEIR_CHECK(core_.connections.empty());
  client_.services.waiters.remove(*this);
  return stream_.release();
}

StateSize ClientSession::state_size() const {
  const std::array<StateSize, 4> parts{{
      {prepared_.memory(), "prepared statements and portals"},
      {core_.state.memory(), "settings and savepoints"},
      {tracking_.memory(), "LISTEN channels"},
      {console_ != nullptr ? console_->memory() : local_.memory(), "results of SHOW"},
  }};
  StateSize size;
  for (const StateSize& part : parts) size.bytes += part.bytes;
  if (size.bytes > 0)
    size.largest_part = std::ranges::max(parts, {}, &StateSize::bytes).largest_part;
  return size;
}

admin::SocketFacts ClientSession::facts() const {
  admin::SocketFacts facts = report().facts();
  if (is_console()) facts.state = admin::SocketState::Active;
  const StateSize size = state_size();
  facts.state_bytes = static_cast<std::int64_t>(size.bytes);
  facts.largest_part = size.largest_part;
  return facts;
}

} // namespace weir::child
