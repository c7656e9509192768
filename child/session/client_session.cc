// Life of a session and its input: see client_session.h.
#include "child/session/client_session.h"

#include <fmt/format.h>

#include <algorithm>

#include "child/backend/cancel.h"
#include "child/backend/internal_query.h"
#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/notify/shared_listening.h"
#include "child/pool/leases.h"
#include "child/runtime/shared_rows.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/config/log_settings.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

// A cancel request is as old as this before whoever has sent it may go on without its having been
// dealt with (CancelDesk).
constexpr std::int64_t kCancelPatienceMs = 1000;

struct Clients {
  std::int64_t of_database = 0;
  std::int64_t of_user = 0;
};

// Those that are logged in, over all children.
Clients count_clients(shmem::Mapping& mapping, std::string_view database, std::string_view user) {
  Clients clients;
  shmem::SessionRow row;
  shmem::SessionRow name;
  name.database.assign(database);
  name.user.assign(user);
  for (int child = 0; child < mapping.children(); ++child) {
    for (const shmem::SessionSlot& slot : mapping.used_session_rows(child)) {
      if (!slot.read(row) || !row.in_use) continue;
      if (row.database.view() == name.database.view()) ++clients.of_database;
      if (row.user.view() == name.user.view()) ++clients.of_user;
    }
  }
  return clients;
}

// max_db_client_connections and max_user_client_connections. The client counts itself first: of two
// that come at the same time and are one too many together at least one is refused.
std::optional<Error> beyond_limits(const SessionServices& services, const ClientSession& session,
                                   const config::EffectiveClient& allowed) {
  if (allowed.max_db_client_connections == config::kNoLimit &&
      allowed.max_user_client_connections == config::kNoLimit)
    return std::nullopt;
  const ClientIdentity& identity = session.identity();
  session.publish();
  const Clients clients =
      count_clients(*services.runtime.context().mapping, identity.database, identity.user);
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

} // namespace

ClientSession::ClientSession(const SessionServices& services, int slot, UniqueFd fd,
                             std::string peer, int peer_port)
    : services_(services), slot_(slot), stream_(services.runtime.loop(), std::move(fd), *this),
      cancel_key_(services.host.new_cancel_key(slot)), active_at_(services.runtime.loop().now()),
      number_(services.host.next_session_number()) {
  identity_.peer = std::move(peer);
  identity_.peer_port = peer_port;
  login_ = std::make_unique<ClientLogin>(services, static_cast<ClientConnection&>(*this), identity_,
                                         [this](LoginResult& login) { welcome(login); });
}

ClientSession::~ClientSession() = default;

void ClientSession::publish() const {
  shmem::SessionRow row;
  row.in_use = state() != ClientState::Closing;
  row.status = status();
  row.state = static_cast<std::uint8_t>(state());
  row.peer_port = identity().peer_port;
  row.connected_at = connected_epoch();
  row.database.assign(identity().database);
  row.user.assign(identity().user);
  row.peer.assign(identity().peer);
  services_.rows.publish_session(slot_, row);
}

void ClientSession::publish_phase() const {
  services_.rows.publish_phase(slot_, status_, static_cast<std::uint8_t>(state_));
}

void ClientSession::set_state(ClientState state) {
  if (state == state_) return;
  WEIR_CHECK(state_ != ClientState::Closing);
  const bool whole = state_ == ClientState::Startup || state == ClientState::Closing;
  // Between these two with each transaction: the row follows within a second.
  const bool quietly = pool_mode_ != PoolMode::Session &&
                       (state_ == ClientState::Idle || state_ == ClientState::InExchange) &&
                       (state == ClientState::Idle || state == ClientState::InExchange);
  state_ = state;
  if (waits()) {
    traffic_.waits(services_.runtime.loop().now());
  } else {
    traffic_.waits_no_more(services_.runtime.loop().now());
  }
  if (whole) {
    publish();
  } else if (!quietly) {
    publish_phase();
  }
}

void ClientSession::welcome(LoginResult& login) {
  if (login.console != ConsoleAccess::None) return welcome_to_console(login.console);
  if (login.backend != nullptr) hold(std::move(login.backend));

  secret_ = std::move(login.secret);
  info_ = std::move(login.info);
  const LoginInfo& info = *info_;
  state_of_session_.set_startup_parameters(std::move(login.startup));
  login_change_ = info.checked_change;
  routing_.database = identity_.database;
  routing_.replication = identity_.is_replication();
  routing_.unusual_isolation = info.unusual_isolation;
  routing_.serializable_default = info.serializable_default;
  if (!identity_.is_replication())
    pool_mode_ = config::effective_pool(services_.runtime.config(), identity_.key.database,
                                        identity_.key.user)
                     .pool_mode;
  const config::EffectiveClient allowed = config::effective_client(
      services_.runtime.config(), identity_.database, identity_.user,
      services_.backends.leases().overrides_for(identity_.database, identity_.user));
  if (auto error = beyond_limits(services_, *this, allowed)) return fail(std::move(*error));
  told_ = std::move(login.reported);
  traffic_.begin(services_.runtime.context()
                     .mapping->databases(services_.runtime.context().slot)
                     .row_of(identity_.database));
  refresh_routing();

  std::string out;
  out.reserve(1024);
  // nobody has logged in yet without parameters that only a login can set
  if (routing_.replication || info.parameters.empty()) {
    for (const auto& [name, value] : told_) wire::encode_parameter_status(out, name, value);
  } else {
    for (const auto& reported_by_server : info.parameters) {
      const auto own = std::find_if(told_.begin(), told_.end(), [&](const auto& p) {
        return p.first == reported_by_server.first;
      });
      wire::encode_parameter_status(out, reported_by_server.first,
                                    own != told_.end() ? own->second : reported_by_server.second);
    }
  }
  wire::encode_backend_key_data(out, cancel_key_.pid, cancel_key_.secret);
  wire::encode_ready_for_query(out, 'I');
  stream_.write(out);
  stream_.uncork();
  services_.runtime.loop().destroy_later(std::move(login_));
  active_at_ = services_.runtime.loop().now();
  set_state(ClientState::Idle);
  expect_times();
  give_back();
  if (set_.empty() && pool_mode_ != PoolMode::Session) ordinary_ = is_ordinary();
  services_.host.on_idle();
  if (!in_.empty()) schedule_pump();
  if (services_.runtime.config().log_connections) {
    log::print(log::Level::Log, log_context(), "connection received: host={} port={}",
               identity_.peer, identity_.peer_port);
  }
}

const config::Config& ClientSession::config() const {
  return settings_.config() != nullptr ? *settings_.config() : services_.runtime.config();
}

void ClientSession::config_changed() {
  settings_.rebase(services_.runtime.config());
  ordinary_ = false;
}

log::Context ClientSession::log_context() const {
  log::Context context;
  if (settings_.config() != nullptr) context.min_level = config::log_level(*settings_.config());
  context.client = identity_.peer;
  context.database = identity_.database;
  context.user = identity_.user;
  context.application = identity_.application_name;
  return context;
}

void ClientSession::hold(std::unique_ptr<Backend> backend) {
  backend->set_user(this);
  backend->resume_reading();
  traffic_.holds(services_.runtime.loop().now(), set_.empty());
  Backend& held = *backend;
  set_.push_back(std::move(backend));
  held.poke(); // what the server said unasked is not the answer to a question that is still to come
}

void ClientSession::fail(Error error) {
  if (state_ == ClientState::Closing) return;
  error.severity = Severity::Fatal;
  if (server_left_ > 0 && server_forward_ && (begun_ || !batch_.retained)) {
    // Half of a server's message has gone out: anything behind it would be taken for the rest of
    // it.
    log::print(log::Level::Log, log_context(), "client is cut off in the middle of an answer: {}",
               error.one_line());
    return end(error.message);
  }
  std::string out;
  wire::encode_error(out, error);
  stream_.uncork();
  stream_.write(out);
  stream_.discard_input(); // unread input would make the kernel throw away what was just written
  log::print(log::Level::Log, log_context(), "client is disconnected: {}", error.one_line());
  end(error.message);
}

void ClientSession::end(std::string_view why) {
  if (state_ == ClientState::Closing) return;
  if (info_ != nullptr && services_.runtime.config().log_disconnections) {
    log::print(log::Level::Log, log_context(),
               "disconnection: user={} database={} host={} port={}: {}", identity_.user,
               identity_.database, identity_.peer, identity_.peer_port, why);
  }
  set_state(ClientState::Closing);
  publish_login_change();
  stop_listening();
  services_.backends.withdraw(*this);
  if (login_) login_->abandon();
  if (console_) console_->abandon();
  forget_doubt();
  // its answer is still to come
  const Backend* asked = internal_ != nullptr ? internal_backend_ : nullptr;
  if (internal_ != nullptr) internal_->abandon();
  internal_ = nullptr;
  // A cancel that is on its way must not hit the next client.
  const bool cancelling = cancel_ != nullptr;
  cancel_.reset();
  const bool busy = cancelling || !tracker_.idle() || tracker_.skipping() || tracker_.unsynced() ||
                    server_left_ > 0;
  auto set = std::move(set_);
  set_.clear();
  for (auto& backend : set) {
    const bool abandoned = is_abandoned(*backend);
    forget_abandoned(*backend);
    const bool clean = !abandoned && backend->state() == BackendState::Busy &&
                       !(busy && backend.get() == active_) && backend.get() != asked;
    if (clean) {
      services_.backends.release(std::move(backend));
    } else {
      services_.backends.discard(std::move(backend));
    }
  }
  active_ = nullptr;
  stream_.close();
  services_.waiters.remove(*this);
  services_.host.on_closed(slot_);
}

// ----------------------------------------------------------------------------------------------------------------
// input

void ClientSession::on_drained() {
  if (input_ended_ && !answers_owed())
    return end("the client closed the connection without saying goodbye");
  for (auto& backend : set_) backend->resume_reading();
  notify();
}

// Only the owner of a backend opens the cancel connection, and keeps the backend until the server
// has taken the request. One that had come long before the client asked for what is under way is
// too late for what it meant.
void ClientSession::cancel(std::int64_t received_ms, bool has_read) {
  if (state_ == ClientState::Closing) return;
  if (!has_read && tracker_.idle() && in_.empty() && stream_.reading()) {
    // The client has asked before it took that back, but of two sockets either may be read first.
    services_.runtime.loop().defer([this, received_ms, alive = std::weak_ptr<char>(alive_)] {
      if (alive.expired() || state_ == ClientState::Closing) return;
      if (stream_.reading()) read_client();
      if (!alive.expired()) cancel(received_ms, true);
    });
    return;
  }
  // what it means may have come, and is about to be looked at
  if (read_scheduled_ || pump_scheduled_) {
    services_.runtime.loop().defer([this, received_ms, alive = std::weak_ptr<char>(alive_)] {
      if (!alive.expired()) cancel(received_ms, true);
    });
    return;
  }
  if (received_ms + kCancelPatienceMs < monotonic_milliseconds(asked_at_)) return;
  if (state_ == ClientState::AwaitBackend || state_ == ClientState::AwaitPrimary) {
    services_.backends.withdraw(*this);
    acquiring_ = false;
    services_.waiters.remove(*this);
    if (in_doubt_ != nullptr) return outcome_known({});
    return refuse_batch(
        make_error(sqlstate::kQueryCanceled, "canceling statement due to user request"));
  }
  if (prelude_ != nullptr) prelude_->cancelled = true;
  const bool runs = !tracker_.idle() || tracker_.unsynced();
  if (cancel_ == nullptr && active_ != nullptr && runs) return ask_to_cancel();
  // What it means waits for the last one to be over, or for its connection to be made ready: see
  // pump().
  const bool about_to_ask =
      cancel_ != nullptr || state_ == ClientState::Preparing || batch_.end != Batch::End::Open;
  if (tracker_.idle()) cancel_next_ = about_to_ask && !in_.empty();
}

void ClientSession::ask_to_cancel(int tries) {
  constexpr int kMostTries = 5;
  static constexpr Milliseconds kAgain{20};
  cancel_ =
      CancelRequest::start(services_, active_->node(), active_->pid, active_->cancel_key,
                           [this, meant = active_, ends = exchanges_ended_, tries](bool told) {
                             services_.runtime.loop().destroy_later(std::move(cancel_));
                             // Whoever had the connection next could be the one who is cancelled.
                             if (!told && active_ == meant) active_->tainted = true;
                             const auto still = [this, meant, ends] {
                               return state_ != ClientState::Closing && active_ == meant &&
                                      exchanges_ended_ == ends && !tracker_.idle();
                             };
                             if (told && tries < kMostTries && still()) {
                               // A server process that has not read the statement yet has nothing
                               // to cancel, and forgets the request.
                               cancel_again_.set(services_.runtime.loop(), [this, still, tries] {
                                 if (cancel_ == nullptr && still()) ask_to_cancel(tries + 1);
                               });
                               cancel_again_.arm(kAgain * (1 << tries));
                             }
                             give_back();
                             if (!in_.empty()) schedule_pump();
                           });
}

void ClientSession::shut_down() {
  // A server notices that its client is gone only when it next writes: a long statement would go on
  // for nobody.
  if (active_ != nullptr && cancel_ == nullptr && !tracker_.idle())
    services_.detached_cancels.start(active_->node(), active_->pid, active_->cancel_key);
  fail(make_fatal(sqlstate::kAdminShutdown, "terminating connection due to administrator command"));
}

bool ClientSession::idle_for(Monotonic now, Milliseconds limit) const {
  return state_ == ClientState::Idle && tracker_.idle() && now - active_at_ >= limit;
}

} // namespace weir::child
