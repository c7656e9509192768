// What a session does in an upgrade: it comes to rest between two transactions, leaves the old
// program, and continues in the new one. See doc/internals/upgrade.md.
#include <ranges>

#include "child/backend/address_watch.h"
#include "child/session/carried_session.h"
#include "child/session/client_session.h"
#include "common/base/sqlstate.h"
#include "common/base/utf8.h"

namespace weir::child {
namespace {

using Sequences = CarriedConnection::Sequences;

constexpr std::uint64_t kNoEpoch = UINT64_MAX;

// pgweir has answered its BEGIN, and nothing else has happened.
bool has_only_begun(const SessionCore& core) {
  const Transaction& transaction = core.transaction;
  return transaction.deferred() && transaction.status() == 'T' && !transaction.anchored() &&
         !transaction.ties().any() && core.state.has_only_begun();
}

bool is_between_requests(const SessionCore& core) {
  const ReplyTracker& replies = core.exchange.replies();
  return !core.reader.has_batch() && !core.reader.is_inside_request() && !replies.unsynced() &&
         !replies.skipping();
}

CarriedConnection carry_held(Backend& backend, const ClientContext& client,
                             const TakeSocket& take) {
  const bool is_outdated = BackendCache::is_out_of_date(backend);
  CarriedConnection carried = carry_connection(backend, take);
  carried.route = backend.home->route->fingerprint;
  carried.is_outdated = is_outdated;
  carried.is_home = client.is_home(backend);
  carried.applied = backend.applied;
  if (backend.image != unknown_image())
    carried.image = backend.image != nullptr ? *backend.image : StateImage{};
  carried.ran_code = backend.ran_code_for != 0;
  if (backend.drawn_by != 0)
    carried.sequences = backend.drawn_by == client.number ? Sequences::Own : Sequences::Others;
  carried.prepared.assign(backend.prepared.begin(), backend.prepared.end());
  carried.shapes.assign(backend.shapes.begin(), backend.shapes.end());
  for (const auto& entry : backend.shared)
    carried.shared_statements.push_back(client.registry().server_name(entry.first));
  for (const std::uint64_t number : backend.unusable)
    carried.shared_statements.push_back(client.registry().server_name(number));
  return carried;
}

// The connection is never pooled again, so only its own session depends on what is known of it.
std::unique_ptr<Backend> revive_held(CarriedConnection& carried, UniqueFd socket,
                                     const ClientContext& client) {
  std::unique_ptr<Backend> backend = revive_connection(client.services, carried, std::move(socket));
  if (backend == nullptr || !client.services.backends.adopt_held(*backend)) return nullptr;
  backend->taint(CloseCause::Upgraded);
  if (carried.is_outdated || carried.route != backend->home->route->fingerprint)
    backend->generation = 0;
  backend->applied = carried.applied;
  backend->image =
      carried.image ? client.services.backends.images().intern(*carried.image) : unknown_image();
  if (carried.ran_code) backend->ran_code_for = client.number;
  if (carried.sequences != Sequences::Unused)
    backend->drawn_by = carried.sequences == Sequences::Own ? client.number : Backend::kSeveral;
  backend->prepared.insert(carried.prepared.begin(), carried.prepared.end());
  backend->shapes.insert(carried.shapes.begin(), carried.shapes.end());
  client.services.addresses.watch(*backend, client.secret);
  return backend;
}

void begin_again(SessionCore& core, const CarriedSession::Begun& begun) {
  const FactsPtr facts = core.client.services.resolver.facts(begun.text);
  const parser::Statement& begin = facts->facts.statements.at(0);
  core.state.on_completed(begin, "BEGIN");
  core.transaction.set_begin_route({{begun.hint, begun.hinted_node}, begun.matches_pattern});
  core.transaction.on_local_ready('T', false);
}

} // namespace

// Whether the gate, which is not open, stops the input that is waiting.
bool ClientSession::is_stopped() const {
  if (client_.login == nullptr)
    return is_console() ? login_.console()->is_at_rest() : login_.is_untouched();
  const bool is_copy_data = core_.reader.has_input() &&
                            is_one_of(static_cast<char>(core_.reader.unread()[0]), 'd', 'c', 'f');
  if (identity().is_replication() || is_copy_data || !is_between_requests(core_)) return false;
  // Only the replies tell whether a pipeline is in a transaction.
  return !core_.exchange.idle() || may_pause();
}

// Others may be waiting for an advisory lock that the session is about to release.
bool ClientSession::may_pause() const {
  const bool finishes_turn = gate_ == Gate::HeldExceptTurns && core_.takes_turn() &&
                             !parts_.tracking.effects.needs_probe();
  return (core_.transaction.idle() || has_only_begun(core_)) && !finishes_turn;
}

void ClientSession::hold(Gate gate) {
  if (gate_ != Gate::Ending) gate_ = gate;
  if (closing()) return;
  const bool is_session = client_.login != nullptr && !identity().is_replication();
  if (is_session && core_.transaction.is_unused() && core_.state.has_only_begun())
    requests_.leave_unused_transaction();
  if (is_session && core_.waits() && may_pause()) requests_.take_back_batch();
  if (core_.reader.has_input()) run();
}

void ClientSession::release_hold() {
  if (gate_ != Gate::Ending) gate_ = Gate::Open;
  if (closing()) return;
  if (client_.login != nullptr && core_.phase == ClientState::Idle) requests_.on_welcomed();
  if (core_.reader.has_input()) scheduler_.run_soon();
}

bool ClientSession::is_streaming() const {
  return client_.login != nullptr && identity().is_replication() && held().size() == 1;
}

bool ClientSession::can_be_carried() const {
  if (client_.login == nullptr) return is_stopped();
  const auto is_in_use = [this](Backend& one) { return core_.connections.is_busy(one); };
  if (core_.connections.find(is_in_use) != nullptr || core_.cancel.in_progress()) return false;
  if (identity().is_replication()) {
    return is_streaming() && held().front()->alive() && core_.phase <= ClientState::InExchange &&
           !core_.reader.has_batch() && core_.output.held() == 0 && !parts_.relay.in_prelude();
  }
  const bool is_at_rest = core_.phase == ClientState::Idle && core_.exchange.idle() &&
                          is_between_requests(core_) && !core_.output.mid_message() && may_pause();
  const auto is_unfit = [](Backend& one) { return !can_carry(one); };
  return is_at_rest && core_.connections.find(is_unfit) == nullptr && core_.state.can_save() &&
         core_.names.nothing_pending() && parts_.local.commands.idle() &&
         parts_.tracking.can_carry();
}

std::string ClientSession::describe_work() const {
  const ClientIdentity& client = identity();
  const std::string port = client.is_local() ? "" : fmt::format(":{}", client.peer_port);
  if (client_.login == nullptr) {
    const std::string user =
        client.user.empty() ? "" : fmt::format(" of user \"{:.30}\"", client.user);
    return valid_utf8(fmt::format("{}{} from {}{}", is_console() ? "a console command" : "a login",
                                  user, client.peer, port));
  }
  const char* state =
      core_.transaction.idle() ? "in the middle of a request" : "idle in a transaction";
  if (core_.phase != ClientState::Idle) state = waits() ? "waiting" : "running a statement";
  const Backend* backend = core_.connections.active();
  return valid_utf8(fmt::format(
      "user \"{:.30}\" in database \"{:.30}\" from {}{} (client {}, {}{})", client.user,
      client.database, client.peer, port, client.serial,
      backend != nullptr ? fmt::format("server process {}, ", backend->pid) : "", state));
}

Stream::Remains ClientSession::detach() {
  requests_.leave();
  login_.abandon();
  Stream::Remains remains = stream_.detach();
  remains.unread.insert(0, as_text(core_.reader.unread()));
  return remains;
}

std::pair<Stream::Remains, Stream::Remains> ClientSession::detach_stream() {
  WEIR_CHECK(is_streaming());
  return {detach(), held().front()->detach()};
}

CarriedSession ClientSession::carry(const TakeSocket& take) {
  using enum CarriedSession::Kind;
  CarriedSession carried;
  carried.active_at = active_at();
  SessionSnapshot snapshot;
  if (client_.login != nullptr) {
    WEIR_CHECK(parts_.save(snapshot));
    client_.save_whole_secret(snapshot);
    snapshot.pair = facts_of_pair(*client_.login);
    snapshot.pair->checked_change = 0; // the new program counts from its own start
    carried.has_stale_defaults = client_.services.logins.is_stale(*client_.login);
    carried.catalog_epoch = client_.catalog_epoch();
    carried.overrides = client_.overrides.texts();
    if (!held().empty() || !parts_.tracking.effects.idle() ||
        parts_.tracking.effects.used_sql_prepare())
      parts_.tracking.effects.save(carried.effects.emplace());
    if (!core_.transaction.idle()) {
      const auto [hint, matches_pattern] = core_.transaction.begin_route();
      carried.begun = {core_.state.block().front(), hint.kind, hint.node, matches_pattern};
    }
    parts_.tracking.listen.save(carried.channels, carried.notifications);
  } else {
    client_.save(snapshot);
    carried.kind = is_console() ? Console : Unread;
    if (is_console()) {
      carried.console_access = login_.console()->access();
      carried.console_statements = login_.console()->statement_texts();
      carried.has_suspended = login_.console()->pooler().exchange_suspended(false);
    }
  }
  encode_snapshot(carried.snapshot, snapshot);
  carried.backlog = take(detach());
  for (const auto& backend : held())
    carried.connections.push_back(carry_held(*backend, client_, take));
  return carried;
}

ClientSession::ClientSession(const SessionServices& services, int slot, UniqueFd socket)
    : slot_(slot), gate_(Gate::Held), client_(services, services.host.next_session_number()),
      stream_(client_.loop(), std::move(socket), *this) {}

void ClientSession::arrive(CarriedSession& carried, SessionSnapshot snapshot,
                           std::span<UniqueFd> sockets, const SharedListener::Place* listener) {
  stream_.resend(carried.backlog.unsent);
  core_.reader.append(as_bytes(carried.backlog.unread));
  core_.reader.keep();
  if (carried.kind == CarriedSession::Kind::Session) {
    // Its statements are as current as they were.
    client_.servers =
        client_.services.logins.entry({snapshot.server_database, snapshot.server_user}).servers;
    for (SessionSnapshot::Statement& statement : snapshot.statements) {
      std::uint64_t& epoch = statement.under.catalog;
      epoch = epoch == carried.catalog_epoch ? client_.catalog_epoch() : kNoEpoch;
    }
    parts_.restore(snapshot, carried.active_at);
    return continue_session(carried, sockets, listener);
  }
  client_.restore_identity(snapshot);
  core_.timers.on_activity(carried.active_at);
  if (carried.kind == CarriedSession::Kind::Unread) return login_.start();
  login_.continue_console(carried.console_access, carried.console_statements);
  login_.console()->pooler().exchange_suspended(carried.has_suspended);
}

void ClientSession::continue_session(CarriedSession& carried, std::span<UniqueFd> sockets,
                                     const SharedListener::Place* listener) {
  if (!client_.route().server) return kill("database removed");
  client_.login->check_again |= carried.has_stale_defaults;
  if (!client_.shares_connections()) client_.shared_status().session_pool_used = true;
  for (const auto& [name, value] : carried.overrides) {
    // The new program may lack a parameter, which then has no effect either.
    if (const config::Parameter* parameter = config::find_parameter(name))
      std::ignore = client_.overrides.set(client_.services.runtime.config(), *parameter, value,
                                          client_.is_administrator());
  }
  if (carried.effects) parts_.tracking.effects.restore(*std::move(carried.effects));
  bool has_lost_state = !carried.channels.empty() && listener == nullptr;
  for (auto&& [connection, socket] : std::views::zip(carried.connections, sockets)) {
    std::unique_ptr<Backend> backend = revive_held(connection, std::move(socket), client_);
    const bool has_state =
        !parts_.tracking.effects.has_no_server_state() || core_.names.has_unrepeatable();
    has_lost_state |= backend == nullptr && connection.is_home && has_state;
    if (backend != nullptr) requests_.hold(std::move(backend), connection.shared_statements);
    if (closing()) return;
  }
  if (has_lost_state)
    return kill(make_fatal(sqlstate::kAdminShutdown, "database configuration changed",
                           "The session has state on a server that is no longer configured."));
  if (!carried.channels.empty())
    parts_.tracking.listen.restore(*listener, carried.channels, std::move(carried.notifications));
  if (carried.begun) begin_again(core_, *carried.begun);
  parts_.on_config_changed(); // of PGPOOL SET too
  core_.timers.schedule();
}

} // namespace weir::child
