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

shmem::ClientPhase shared_phase(ClientState state) {
  using enum shmem::ClientPhase;
  switch (state) {
  case ClientState::Startup: return Startup;
  case ClientState::Idle: return Idle;
  case ClientState::InExchange:
  case ClientState::Sharing: return InExchange;
  case ClientState::Preparing: return Preparing;
  case ClientState::Closing: return Closing;
  case ClientState::AwaitFill:
  case ClientState::AwaitBackend: return AwaitBackend;
  default: return AwaitPrimary;
  }
}

std::int64_t microseconds_since(Monotonic start) {
  return monotonic_microseconds(monotonic_now()) - monotonic_microseconds(start);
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
  timers_.on_activity(client_.now());
  login_ = std::make_unique<ClientLogin>(services, static_cast<ClientConnection&>(*this),
                                         client_.identity,
                                         [this](LoginResult& login) { welcome(login); });
}

ClientSession::ClientSession(const SessionServices& services, int slot, Transport transport,
                             SessionSnapshot snapshot, Monotonic active_at)
    : slot_(slot), phase_(ClientState::Idle),
      client_(services,
              snapshot.number != 0 ? snapshot.number : services.host.next_session_number()),
      stream_(client_.loop(), std::move(transport), *this) {
  client_.restore(snapshot);
  restrict_messages();
  state_.restore_saved(std::move(snapshot.state));
  parameters_.restore(snapshot);
  balancer_.restore(snapshot, active_at);
  writes_.restore(snapshot);
  causal_.restore(snapshot);
  effects_.restore(snapshot);
  effects_.on_settings_changed();
  statements_.restore(snapshot);
  timers_.on_activity(active_at);
  timers_.schedule();
}

ClientSession::~ClientSession() = default;

void ClientSession::welcome(LoginResult& login) {
  std::string out;
  out.reserve(1024);
  if (login.console != ConsoleAccess::None) {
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
  const auto allowed = config::effective_client(
      client_.config(), database, user, services.backends.leases().overrides_for(database, user));
  if (auto error = beyond_limits(services, *this, allowed)) fail(std::move(*error));
  if (closing()) return false;
  state_.set_startup_parameters(std::move(login.startup));
  parameters_.on_login(std::move(login.reported), out);
  effects_.on_settings_changed();
  timers_.schedule();
  plain_.allow(client_.shares_connections() && router_.allows_plain_reads());
  services.host.on_idle();
  return true;
}

// While the pause lasts, pgweir's own SHOW and PGPOOL commands are answered without the check.
bool ClientSession::awaits_login_check(Batch& batch) {
  plain_.allow(false);
  if (client_.services.control.state().paused(identity().database)) {
    statements_.resolve(batch, commands_.in_progress());
    if (commands_.handles(batch)) return false;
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
  if (phase_ != ClientState::AwaitBackend) return;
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
  timers_.on_activity(client_.now());
  resume();
}

void ClientSession::config_changed() {
  client_.overrides.rebase(client_.services.runtime.config(), client_.is_administrator());
  plain_.allow(false);
  if (client_.login == nullptr || closing()) return;
  if (!client_.route().server) return kill("database removed");
  restrict_messages();
  if (listen_.is_stranded()) resume();
  if (between_transactions()) follow_route();
}

void ClientSession::restrict_messages() {
  reader_.restrict(client_.config().max_packet_size, client_.config().disable_pqexec);
}

void ClientSession::keep_told(const LoginInfo& info) {
  if (client_.login == &info) parameters_.copy_shared_values();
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
  if (half_close_.active()) return;
  half_close_.begin(client_.now());
  client_.services.host.set_deadline(client_.now() + HalfClose::kCheckInterval);
  stream_.pause_reading();
}

bool ClientSession::owes_replies() const {
  if (login_ != nullptr) return false;
  if (stream_.pending() > 0 || (reader_.has_input() && (blocked() || scheduler_.due())))
    return true;
  if (console_ != nullptr) return console_->busy();
  if (exchange_.replies().copy_in() || reader_.mid_message())
    return false; // the rest will not come
  return exchange_.client_waits() || listen_.owes_ready() || reader_.has_batch() ||
         phase_ > ClientState::InExchange;
}

// A statement runs that is useless without its client.
bool ClientSession::has_cancellable_work() const {
  if (const SetupQuery* query = runner_.foreground()) return query->takes_locks;
  return !exchange_.idle() && !identity().is_replication() &&
         !recovery_.may_commit(*connections_.active());
}

void ClientSession::shut_down() {
  kill("terminating connection due to administrator command");
}

void ClientSession::kill(std::string_view why) {
  kill(make_fatal(sqlstate::kAdminShutdown, std::string(why)));
}

void ClientSession::kill(Error error) {
  abort_work();
  fail(std::move(error));
}

void ClientSession::fail(Error error) {
  if (closing()) return;
  if (login_ != nullptr) login_->count_refusal(error);
  error.severity = Severity::Fatal;
  if (client_.services.runtime.pgbouncer_errors()) error = as_pgbouncer(std::move(error));
  stream_.uncork();
  // A script that sees the error may read the log at once.
  const bool cut_off = output_.sent_partial_message();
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
    output_.error(*last);
    stream_.discard_input(); // closing with unread input would discard the error
  }
  meter_.on_lost();
  shared_.leave();
  cached_.abandon();
  if (waits() && reader_.has_batch()) meter_.on_refused(reader_.batch());
  set_phase(ClientState::Closing);
  if (login_ != nullptr) login_->abandon();
  login_check_.reset();
  if (console_ != nullptr) console_->abandon();
  listen_.stop();
  effects_.publish();
  effects_.forget_code();
  connections_.withdraw();
  if (has_cancellable_work()) abort_work();
  // A cancel request that is on its way must not hit the next client.
  Backend* active = connections_.active();
  if (active != nullptr && (cancel_.in_progress() || !exchange_.at_sync_point() ||
                            output_.mid_message() || reader_.mid_message()))
    close(*active);
  cancel_.abandon();
  connections_.release_all();
  signal_.reset();
  stream_.close();
  client_.services.waiters.remove(*this);
  client_.services.host.on_closed(slot_);
}

bool ClientSession::can_sleep() const {
  const bool quiet = stream_.reading() && stream_.pending() == 0 && !stream_.broken() &&
                     !stream_.has_buffered_input();
  return between_transactions() && quiet && client_.login != nullptr &&
         !identity().is_replication() && client_.overrides.config() == nullptr &&
         connections_.empty() && scheduler_.idle() && reader_.idle() && !cancel_.in_progress() &&
         !listen_.active() && commands_.idle() && effects_.idle() && !effects_.used_sql_prepare() &&
         writes_.idle() && statements_.can_save();
}

std::optional<std::string> ClientSession::snapshot(For whom) const {
  // Encoding copies everything, and the result would be too large to keep or send.
  constexpr std::size_t kMaxMemory = 8U << 20U;
  auto state = relay_.session_memory() <= kMaxMemory ? state_.saved() : std::nullopt;
  if (!state) return std::nullopt;
  SessionSnapshot snapshot;
  snapshot.state = std::move(*state);
  client_.save(snapshot);
  parameters_.save(snapshot);
  balancer_.save(snapshot);
  writes_.save(snapshot);
  causal_.save(snapshot);
  effects_.save(snapshot);
  statements_.save(snapshot);
  if (whom == For::ThisProcess) snapshot.number = client_.number;
  if (whom == For::Another) snapshot.pair = facts_of_pair(*client_.login);
  std::string bytes;
  encode_snapshot(bytes, snapshot);
  return bytes;
}

Transport ClientSession::leave() {
  WEIR_CHECK(connections_.empty());
  client_.services.waiters.remove(*this);
  return stream_.release();
}

void ClientSession::publish() const {
  shmem::SessionRow row;
  row.in_use = !closing();
  row.status = transaction_.status();
  row.state = static_cast<std::uint8_t>(shared_phase(phase_));
  row.peer_port = identity().peer_port;
  row.connected_at = client_.connected_epoch;
  row.database.assign(identity().database);
  row.user.assign(identity().user);
  row.peer.assign(identity().peer);
  client_.services.rows.publish_session(slot_, row);
}

void ClientSession::publish_phase() const {
  client_.services.rows.publish_phase(slot_, transaction_.status(),
                                      static_cast<std::uint8_t>(shared_phase(phase_)));
}

std::int64_t ClientSession::waited_us() const {
  if (!waits()) return 0;
  // Each look at the standbys' positions starts the wait again.
  if (attempt_.awaits_replay())
    return monotonic_microseconds(monotonic_now()) - attempt_.arrived_at_us();
  return microseconds_since(client_.traffic.wait_since());
}

const Backend* ClientSession::linked() const {
  return connections_.active() != nullptr || connections_.empty() ? connections_.active()
                                                                  : held().front().get();
}

const Backend* ClientSession::busy_on(int node) const {
  const Backend* backend = connections_.at(node);
  if (backend == nullptr || identity().is_replication()) return nullptr; // streaming never ends
  return backend->status != 'I' || is_in_use(*backend) ? backend : nullptr;
}

bool ClientSession::is_pinned_to(int node) const {
  const Backend* primary = connections_.primary();
  return primary != nullptr && primary->node() == node && !effects_.pins().survives_reconnect();
}

const Backend* ClientSession::switchover_blocker() {
  if (connections_.empty() || !client_.servers->replicates()) return nullptr;
  const bool has_primary = client_.nodes().primary >= 0;
  Backend* backend = connections_.find([&](Backend& one) {
    const bool is_source =
        has_primary ? client_.is_primary(one) : client_.node(one.node()).fenced();
    return is_source && busy_on(one.node()) != nullptr;
  });
  if (backend == nullptr) return nullptr;
  // Without a primary another member runs the switchover, and it ends all connections but its own.
  backend->finishes_read = has_primary && only_reads(*backend);
  return backend->finishes_read ? nullptr : backend;
}

// Nothing that was sent can write, and the session does not need the connection afterwards. An open
// transaction does not qualify even if it is READ ONLY, because its next message may begin another.
bool ClientSession::only_reads(const Backend& backend) const {
  const bool ends_by_itself = &backend == connections_.active() && !connections_.is_busy(backend) &&
                              transaction_.idle() && !exchange_.replies().unsynced();
  if (!ends_by_itself || !effects_.pins().survives_reconnect() || writes_.has_known_write())
    return false;
  if (!exchange_.may_write()) return true;
  // The first use of a name runs on the primary, and the name may have been looked up since.
  const auto is_plain = [this](const Exchange::Running& one) {
    return one.facts != nullptr && parsing_.resolve(one.facts).plain.has_value();
  };
  return !exchange_.completed_any() && std::ranges::all_of(exchange_.running(), is_plain);
}

std::string_view ClientSession::held_for() const {
  if (connections_.empty()) return {};
  if (phase_ == ClientState::InExchange ||
      (phase_ == ClientState::Preparing && !effects_.needs_probe()))
    return "a query is running";
  if (identity().is_replication()) return "a replication connection";
  if (!transaction_.idle()) return admin::pin_text(Pin::Transaction);
  if (!client_.shares_connections() && effects_.pins().survives_reconnect())
    return "pool_mode is session";
  const Pin pin = effects_.pin(names_.has_unrepeatable());
  return pin != Pin::None ? admin::pin_text(pin) : "the connection is being released";
}

StateSize ClientSession::state_size() const {
  const std::array<StateSize, 4> parts{{
      {statements_.memory(), "prepared statements and portals"},
      {state_.memory(), "settings and savepoints"},
      {listen_.memory(), "LISTEN channels"},
      {console_ != nullptr ? console_->memory() : commands_.memory(), "results of SHOW"},
  }};
  StateSize size;
  for (const StateSize& part : parts) size.bytes += part.bytes;
  if (size.bytes > 0)
    size.largest_part = std::ranges::max(parts, {}, &StateSize::bytes).largest_part;
  return size;
}

admin::SocketFacts ClientSession::facts() const {
  admin::SocketFacts facts;
  facts.database = identity().database;
  facts.user = identity().user;
  facts.replication = "none";
  if (identity().is_replication())
    facts.replication = identity().key.replication == "database" ? "logical" : "physical";
  facts.state = connections_.empty() && console_ == nullptr ? admin::SocketState::Idle
                                                            : admin::SocketState::Active;
  if (phase_ == ClientState::Sharing) facts.state = admin::SocketState::Active;
  if (waits()) facts.state = admin::SocketState::Waiting;
  facts.connected_at = client_.connected_epoch;
  facts.requested_at =
      epoch_seconds(wall_now() - std::chrono::microseconds(microseconds_since(active_at())));
  facts.wait_us = waited_us();
  facts.application_name = identity().application_name.substr(0, 63);
  facts.prepared_statements = static_cast<std::int32_t>(names_.size());
  facts.id = static_cast<std::int32_t>(cancel_key().pid);
  facts.serial = identity().serial;
  facts.held_for = held_for();
  const StateSize size = state_size();
  facts.state_bytes = static_cast<std::int64_t>(size.bytes);
  facts.largest_part = size.largest_part;
  if (!connections_.empty()) facts.held_us = microseconds_since(client_.traffic.held_since());
  return facts;
}

} // namespace weir::child
