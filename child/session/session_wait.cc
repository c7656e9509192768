// Getting a backend, waiting for one, and what is said when there is none: see client_session.h.
#include <fmt/format.h>

#include <utility>

#include "child/backend/internal_query.h"
#include "child/pool/leases.h"
#include "child/pool/limit_errors.h"
#include "child/protocol/retry.h"
#include "child/runtime/isolation.h"
#include "child/session/client_session.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// What the catalogue has not told by then it will not.
constexpr Milliseconds kLookUpTime{5000};

} // namespace

Monotonic ClientSession::wait_deadline() {
  if (!deadline_) {
    const std::chrono::seconds limit = info_->limits.query_wait;
    deadline_ = services_.runtime.loop().now() +
                (limit.count() > 0 ? limit : std::chrono::seconds(86400 * 365));
  }
  return *deadline_;
}

ClientSession::Dispatch ClientSession::acquire(int node) {
  if (acquiring_) return Dispatch::Waiting;
  AcquireRequest request;
  request.key = &identity_.key;
  request.node = node;
  request.secret = &secret_;
  request.may_wait = node == services_.cluster.nodes().primary;
  request.deadline = wait_deadline();
  request.lent = pool_mode_ != PoolMode::Session;
  if (request.lent) request.image = state_image();
  const auto index = static_cast<std::size_t>(node);
  if (info_->groups.size() <= index) info_->groups.resize(index + 1);
  request.group = &info_->groups[index];
  acquiring_ = true;
  BackendCache::Acquired acquired = services_.backends.acquire(std::move(request), *this);
  if (acquired.backend != nullptr) {
    acquiring_ = false;
    hold(std::move(acquired.backend));
    return state_ == ClientState::Closing ? Dispatch::Ended : Dispatch::Sent;
  }
  if (acquired.failure) {
    acquiring_ = false;
    on_backend_failed(node, *acquired.failure);
    return state_ == ClientState::Closing ? Dispatch::Ended : Dispatch::Waiting;
  }
  if (acquired.full) {
    // A read whose standby has no free connection uses another node, at last the primary.
    acquiring_ = false;
    set_state(ClientState::Idle);
    excluded_.set(static_cast<std::size_t>(node));
    batch_.node = -1;
    pump_again_ = true;
  }
  // it was not told yet
  if (acquiring_ && state_ != ClientState::Closing) set_state(ClientState::AwaitBackend);
  return Dispatch::Waiting;
}

void ClientSession::on_backend(std::unique_ptr<Backend> backend) {
  acquiring_ = false;
  hold(std::move(backend));
  if (state_ == ClientState::AwaitBackend) set_state(ClientState::Idle);
  if (in_doubt_ != nullptr) return ask_outcome();
  pump();
}

void ClientSession::on_backend_failed(int node, const AcquireFailure& failure) {
  acquiring_ = false;
  if (state_ == ClientState::Closing) return;
  if (in_doubt_ != nullptr) { // it is tried again while there is time
    set_state(ClientState::AwaitPrimary);
    return services_.waiters.wait(*this);
  }
  set_state(ClientState::Idle);
  const bool primary = node == services_.cluster.nodes().primary;
  if (failure.kind == AcquireFailure::Kind::Timeout ||
      (primary && failure.kind == AcquireFailure::Kind::Full)) {
    const ledger::PoolName pool{identity_.key.database, identity_.key.user, node};
    return refuse_batch(
        no_connection_in_time(failure.limit, pool, services_.runtime.config(),
                              services_.backends.leases().overrides_for(pool.database, pool.user),
                              info_->limits.query_wait.count()));
  }
  if (failure.kind == AcquireFailure::Kind::NoRoom) return refuse_batch(no_room_in_ledger());
  const LoginFailure& login = failure.login;
  if (!primary) {
    excluded_.set(static_cast<std::size_t>(node));
    if (reader_node_ == node) reader_node_ = -1;
    batch_.node = -1;
    if (block_node_ == node) return fail(login.error);
    if (++retries_ > kMaxRetries) return refuse_batch(login.error);
    return pump();
  }
  switch (login.kind) {
  case LoginFailure::Kind::Unreachable:
  case LoginFailure::Kind::NotUsable:
  case LoginFailure::Kind::Timeout:
    batch_.node = -1;
    if (failure.give_up || wait_deadline() <= services_.runtime.loop().now())
      return refuse_batch(login.error);
    set_state(ClientState::AwaitPrimary);
    services_.waiters.wait(*this);
    return;
  default: return refuse_batch(login.error);
  }
}

ClientSession::Dispatch ClientSession::wait_for_primary() {
  if (services_.cluster.isolation().refuses_writes()) {
    refuse_batch(is_isolated());
    return Dispatch::Ended;
  }
  if (services_.cluster.nothing_reachable()) {
    refuse_batch(nothing_is_reachable());
    return Dispatch::Ended;
  }
  if (wait_deadline() <= services_.runtime.loop().now()) {
    refuse_batch(make_error(
        sqlstate::kCannotConnectNow, "query_wait_timeout: no primary server was found in time",
        "No node is known to be the primary and reachable.",
        "See SHOW POOL_NODES for the state of each node and its reason, on the console (database pgweir) if no other can be reached."));
    return Dispatch::Ended;
  }
  if (state_ != ClientState::AwaitPrimary) {
    set_state(ClientState::AwaitPrimary);
    services_.waiters.wait(*this);
  }
  return Dispatch::Waiting;
}

// NODE is the primary and about to be another, and what is at hand would begin something there.
// Where other pgweirs may have replaced it already, an open transaction does not go on either: what
// it commits would be lost.
bool ClientSession::begins_on_held(int node) const {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  if (node < 0 || !tracker_.idle() || tracker_.unsynced()) return false;
  if (node != block_node_)
    return node == nodes.primary && (nodes.held || services_.cluster.is_out_of_touch());
  if (status_ != 'T' || block_on_standby() || !services_.runtime.config().use_watchdog)
    return false;
  return services_.cluster.is_out_of_touch() ||
         nodes.nodes[static_cast<std::size_t>(node)].status == shmem::NodeStatus::Down;
}

// The server calls itself a standby, though it is taken for the primary: one of the two is old
// news.
bool ClientSession::doubts_role(const Backend& backend, const lb::Target& target) const {
  const bool reads = target.scope == lb::Scope::AnyReadable || target.scope == lb::Scope::Node;
  const shmem::NodeView& nodes = services_.cluster.nodes();
  if (reads || backend.node() != nodes.primary || block_node_ == backend.node() ||
      !backend.parameters.standby().value_or(false))
    return false;
  return services_.cluster.knows_roles() &&
         !nodes.nodes[static_cast<std::size_t>(backend.node())].always_primary;
}

// With any answer a server tells whether it is a standby still. What it would refuse waits for the
// one that is the primary now.
void ClientSession::ask_role(Backend& backend) {
  std::string nothing;
  wire::encode_query(nothing, "");
  backend.prepared.erase(std::string()); // a Query ends it
  start_internal(backend, std::move(nothing), 1, [this, raw = &backend](InternalResult& result) {
    batch_.node = -1;
    if (result.lost) {
      remove_backend(*raw);
    } else if (raw->parameters.standby().value_or(false)) {
      services_.cluster.suspect(raw->node());
      if (wait_for_primary() == Dispatch::Waiting) return;
    }
    pump();
  });
}

void ClientSession::resume_parked() {
  if (state_ != ClientState::AwaitPrimary) {
    if (unverified_.empty() ||
        (pool_mode_ == PoolMode::Session && idle_for(services_.runtime.loop().now(), kLookUpTime)))
      return services_.waiters.remove(*this);
    if (state_ != ClientState::Idle) return;
    verify_writes();
    return give_back();
  }
  if (in_doubt_ != nullptr) return ask_outcome();
  set_state(ClientState::Idle);
  pump();
  if (state_ != ClientState::AwaitPrimary) services_.waiters.remove(*this);
}

// The open transaction has waited in vain to go on: it ends with its connection, and the batch is
// answered as in any that was lost.
void ClientSession::give_up_block(Error error) {
  set_state(ClientState::Idle);
  Backend* backend = backend_at(block_node_);
  if (backend == nullptr) return fail(std::move(error));
  backend->give_up(error);
  lost_block_ = std::move(error);
  pump();
}

// The whole batch is answered with ERROR, and the session lives. What of it arrives later is thrown
// away.
void ClientSession::refuse_batch(Error error, bool in_block) {
  if (state_ == ClientState::Closing) return;
  deadline_.reset();
  excluded_.reset();
  retries_ = 0;
  wait_notified_ = false;
  cancel_next_ = false;
  if (!in_block && !batch_.aside && begins_on_held(block_node_))
    return give_up_block(std::move(error));
  const bool whole = batch_.end == Batch::End::Complete && (batch_.kind != Batch::Kind::None);
  const bool held = held_ == HeldBlock::Held && status_ == 'T';
  // What it was to go on with cannot have its server: the block fails, and the standby that has it
  // is left.
  const bool leaves_standby =
      status_ == 'T' && block_on_standby() && tracker_.idle() && !batch_.aside;
  if (batch_.aside && whole && !pumping_) { // its block must be told
    std::string out;
    error.severity = Severity::Error;
    wire::encode_error(out, error);
    stream_.write(out);
    batch_.retained = true;
    return fail_block();
  }
  const bool more_comes = !whole && batch_.kind == Batch::Kind::Extended;
  if ((!whole && !more_comes) || (status_ != 'I' && !held && !in_block && !leaves_standby))
    return fail(std::move(error));
  if (held || leaves_standby) {
    set_held(HeldBlock::Aborted);
    status_ = 'E';
  }
  if (leaves_standby) state_of_session_.on_ready('E', true);
  if (in_block) state_of_session_.on_ready(status_ = 'E', true);
  if (status_ == 'I' && batch_.leaves_block_open()) {
    // What the client has sent behind its BEGIN must not run as if that had not been said.
    state_of_session_.begin_refused();
    set_held(HeldBlock::Aborted);
    status_ = 'E';
  }
  std::string out;
  error.severity = Severity::Error;
  wire::encode_error(out, error);
  if (whole) wire::encode_ready_for_query(out, status_);
  skips_input_ = more_comes;
  stream_.write(out);
  log::print(log::Level::Error, log_context(), "{}", error.one_line());
  set_state(ClientState::Idle);
  query_ends();
  if (pumping_) { // the caller takes the batch off its input
    refused_ = true;
    if (leaves_standby) roll_back_left_blocks();
    return;
  }
  const std::size_t length = batch_.length;
  batch_.clear();
  in_.erase(0, length);
  if (leaves_standby) roll_back_left_blocks();
  pump();
}

} // namespace weir::child
