#include "child/session_table.h"

#include <algorithm>
#include <utility>

#include "child/placement.h"
#include "child/session/carried_session.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// A client that has said something within that time is moved with its load.
constexpr std::chrono::seconds kActive{1};
// A session of which the snapshot has more bytes stays as it is.
constexpr std::size_t kLargest = 16U << 10U;

} // namespace

SessionTable::SessionTable(const SessionServices& services, std::function<void()> on_removed)
    : services_(services), runtime_(services.runtime), rows_(services.rows),
      on_removed_(std::move(on_removed)),
      sleepers_(runtime_.loop(), [this](int slot) { resume(slot); }) {
  time_check_.set(runtime_.loop(), [this] { check_times(); });
}

int SessionTable::take_slot() {
  int slot = static_cast<int>(sessions_.size());
  if (!free_slots_.empty()) {
    slot = free_slots_.back();
    free_slots_.pop_back();
  } else {
    sessions_.emplace_back();
    returns_.emplace_back();
  }
  returns_[static_cast<std::size_t>(slot)] = {};
  rows_.set_clients(size());
  return slot;
}

void SessionTable::free_slot(int slot) {
  rows_.forget_session(slot);
  free_slots_.push_back(slot);
  rows_.set_clients(size());
  on_removed_();
}

void SessionTable::add(UniqueFd socket, std::string peer, int peer_port) {
  const int slot = take_slot();
  make_room_for_newcomer(slot);
  ++served_;
  ++rows_.own_row().served;
  install(slot, std::make_unique<ClientSession>(services_, slot, std::move(socket), std::move(peer),
                                                peer_port));
}

ClientSession& SessionTable::install(int slot, std::unique_ptr<ClientSession> session) {
  if (gate_ != ClientSession::Gate::Open) session->hold(gate_);
  return *(sessions_[static_cast<std::size_t>(slot)] = std::move(session));
}

void SessionTable::remove(int slot) {
  auto& session = sessions_[static_cast<std::size_t>(slot)];
  if (session == nullptr || session->state() != ClientState::Closing) return;
  login_ids_.release(slot);
  runtime_.loop().destroy_later(std::move(session));
  free_slot(slot);
}

void SessionTable::suspend_idle() {
  const Monotonic now = runtime_.loop().now();
  const auto may = [&](const std::unique_ptr<ClientSession>& session) {
    return session != nullptr && !session->is_too_large() &&
           session->idle_for(now, kSuspendCheck) && session->can_sleep();
  };
  const auto idle = static_cast<std::size_t>(std::ranges::count_if(sessions_, may));
  for (auto& session : sessions_) {
    if (session == nullptr) continue;
    if (!session->keeps_its_set() && !session->is_too_large()) services_.host.on_idle();
    const ReturnHistory& history = returns_[static_cast<std::size_t>(session->slot())];
    if (session->idle_for(now, history.suspend_after(idle, kSuspendCheck)) && may(session))
      suspend(session);
  }
  rows_.set_asleep(sleepers_.count());
}

void SessionTable::suspend(std::unique_ptr<ClientSession>& session) {
  const std::optional<std::string> snapshot = session->snapshot(ClientSession::For::ThisProcess);
  if (!snapshot || snapshot->size() > kLargest) {
    session->note_too_large();
    return;
  }
  Sleepers::Asleep asleep{session->leave(),           std::make_unique<char[]>(snapshot->size()),
                          snapshot->size(),           session->active_at(),
                          session->idle_until(),      session->login_info(),
                          session->identity().serial, session->may_move()};
  std::copy(snapshot->begin(), snapshot->end(), asleep.snapshot.get());
  const int slot = session->slot();
  runtime_.loop().destroy_later(std::move(session));
  if (!sleepers_.add(slot, asleep)) restore(slot, std::move(asleep));
}

// Thousands may come between two looks, and the heap would stay as large as all of them were awake.
void SessionTable::make_room_for_newcomer(int slot) {
  const int earlier = std::exchange(newcomers_[served_ % newcomers_.size()], slot);
  const ClientSession* session = at(earlier);
  if (session == nullptr || size() <= ReturnHistory::kAwake ||
      !session->idle_for(runtime_.loop().now(), Milliseconds(1)))
    return;
  if (!session->is_too_large() && session->can_sleep())
    suspend(sessions_[static_cast<std::size_t>(earlier)]);
}

void SessionTable::resume(int slot) {
  Sleepers::Asleep asleep = sleepers_.take(slot);
  if (!asleep.valid()) return;
  returns_[static_cast<std::size_t>(slot)].on_return(runtime_.loop().now() - asleep.active_at);
  restore(slot, std::move(asleep)).wake();
  rows_.set_asleep(sleepers_.count());
  services_.host.on_idle();
}

void SessionTable::resume_if(const std::function<bool(const Sleepers::Asleep&)>& is_affected) {
  std::vector<int> slots;
  sleepers_.for_each([&](int slot, const Sleepers::Asleep& asleep) {
    if (is_affected(asleep)) slots.push_back(slot);
  });
  for (const int slot : slots) restore(slot, sleepers_.take(slot));
}

ClientSession& SessionTable::restore(int slot, Sleepers::Asleep asleep) {
  std::optional<SessionSnapshot> snapshot = decode_snapshot(as_bytes(asleep.bytes()));
  WEIR_CHECK(snapshot.has_value()); // as this process has made it
  return install(slot, std::make_unique<ClientSession>(services_, slot, std::move(asleep.socket),
                                                       std::move(*snapshot), asleep.active_at));
}

void SessionTable::set_deadline(Monotonic when) {
  if (when >= time_check_at_) return;
  time_check_at_ = when;
  time_check_.arm(when - runtime_.loop().now());
}

void SessionTable::check_times() {
  constexpr Milliseconds kPace{333}; // as in PgBouncer; limits are whole seconds
  const Monotonic now = runtime_.loop().now();
  std::vector<int> over;
  Monotonic next = Monotonic::max();
  sleepers_.for_each([&](int slot, const Sleepers::Asleep& asleep) {
    if (asleep.until <= now) over.push_back(slot);
    next = std::min(next, asleep.until > now ? asleep.until : Monotonic::max());
  });
  for (const int slot : over) restore(slot, sleepers_.take(slot)).check_times(now);
  for_each([&](ClientSession& session) { next = std::min(next, session.check_times(now)); });
  time_check_at_ = Monotonic::max();
  set_deadline(std::max(next, now + kPace));
}

void SessionTable::migrate_soon(int slot) {
  // Not here: the session is in the middle of its work.
  runtime_.loop().defer([this, slot, key = at(slot)->cancel_key()] {
    ClientSession* still = at(slot);
    if (still != nullptr && still->cancel_key() == key && still->move_to() >= 0)
      migrate(*still, still->move_to());
  });
}

void SessionTable::migrate_share(int child, int thousandths) {
  std::vector<ClientSession*> active;
  for (auto& session : sessions_) {
    if (session == nullptr) continue;
    session->should_move(-1);
    if (session->may_move() && runtime_.loop().now() - session->active_at() < kActive)
      active.push_back(session.get());
  }
  if (child < 0) return;
  const std::size_t count = (active.size() * static_cast<std::size_t>(thousandths) + 999) / 1000;
  active.resize(std::min({count, active.size(), room_in(child)}));
  for (ClientSession* session : active) {
    session->should_move(child);
    migrate(*session, child);
  }
}

std::size_t SessionTable::room_in(int child) const {
  const process::RoleContext& context = runtime_.context();
  return static_cast<std::size_t>(migration_room(context.mapping->child_row(child).clients.load(),
                                                 context.client_capacity,
                                                 context.mapping->children()));
}

bool SessionTable::migrate(ClientSession& session, int child) {
  runtime_.loop().outbox().send(); // its last answer, before another process can give the next
  if (runtime_.stopping() || gate_ != ClientSession::Gate::Open || !session.can_sleep())
    return false;
  const std::optional<std::string> snapshot = session.snapshot(ClientSession::For::Another);
  if (!snapshot) return false;
  const int slot = session.slot();
  shmem::ChildRow& recipient = runtime_.context().mapping->child_row(child);
  ++recipient.arriving;
  const bool runs = recipient.state == shmem::ChildState::Running;
  if (!runs || !services_.siblings.send(child, Siblings::Kind::Client, *snapshot, session.fd())) {
    recipient.end_arrival();
    if (!runs) session.should_move(-1);
    return false;
  }
  login_ids_.hand_over(slot);
  session.leave();
  ++rows_.own_row().moved_away;
  runtime_.loop().destroy_later(std::move(sessions_[static_cast<std::size_t>(slot)]));
  free_slot(slot);
  return true;
}

// This child ends, and its clients go on: those that are idle with the others, in turn. The rest
// follows when it is.
void SessionTable::migrate_idle() {
  if (runtime_.stopping() || gate_ != ClientSession::Gate::Open) return;
  struct Recipient {
    int child;
    std::size_t room;
  };
  std::vector<Recipient> others;
  for (int slot = 0; slot < runtime_.context().mapping->children(); ++slot) {
    const bool is_sibling =
        slot != runtime_.context().slot && runtime_.context().mapping->child_row(slot).running();
    if (const std::size_t room = room_in(slot); is_sibling && room > 0)
      others.push_back({slot, room});
  }
  std::size_t next = 0;
  for (int slot = 0; std::cmp_less(slot, sessions_.size()) && !others.empty(); ++slot) {
    const bool suspended = sleepers_.has_movable(slot);
    ClientSession* session = suspended ? &restore(slot, sleepers_.take(slot)) : at(slot);
    if (suspended) services_.host.on_idle(); // it is suspended again if it stays
    if (session == nullptr || !session->may_move() || !session->can_sleep()) continue;
    const auto to = others.begin() + static_cast<std::ptrdiff_t>(next++ % others.size());
    const bool moved = migrate(*session, to->child);
    // A session that was suspended is small, so the failure lies with the recipient.
    if (moved ? --to->room == 0 : suspended) others.erase(to);
  }
  rows_.set_asleep(sleepers_.count());
}

void SessionTable::adopt(Bytes bytes, UniqueFd socket) {
  rows_.own_row().end_arrival();
  std::optional<SessionSnapshot> snapshot = decode_snapshot(bytes);
  if (!snapshot || !socket.valid()) {
    log::error(
        "disconnecting a client that was transferred from another child process: its session state is invalid or its socket is missing");
    return;
  }
  snapshot->number = 0;
  const int slot = take_slot();
  ClientSession& session =
      install(slot, std::make_unique<ClientSession>(services_, slot, std::move(socket),
                                                    std::move(*snapshot), runtime_.loop().now()));
  login_ids_.adopt(slot, session.cancel_key());
  session.publish();
  if (runtime_.phase() == Runtime::Phase::FastStop) return session.shut_down();
  services_.host.on_idle();
}

void SessionTable::hold(ClientSession::Gate gate) {
  gate_ = gate;
  for_each([gate](ClientSession& session) { session.hold(gate); });
}

void SessionTable::release_hold() {
  gate_ = ClientSession::Gate::Open;
  for_each([](ClientSession& session) { session.release_hold(); });
}

void SessionTable::leave_all(const std::function<void(ClientSession&)>& leave) {
  for (int slot = 0; std::cmp_less(slot, sessions_.size()); ++slot) {
    const bool was_suspended = sleepers_.has(slot);
    if (ClientSession* session = awake(slot)) leave(*session);
    // Nothing is deferred for one that was suspended, and thousands of them would need much memory.
    auto& left = sessions_[static_cast<std::size_t>(slot)];
    was_suspended ? left.reset() : runtime_.loop().destroy_later(std::move(left));
  }
}

bool SessionTable::receive(CarriedSession& carried, UniqueFd socket,
                           std::span<UniqueFd> connections, const SharedListener::Place* listener) {
  std::optional<SessionSnapshot> snapshot = decode_snapshot(as_bytes(carried.snapshot));
  if (!snapshot || !socket.valid()) return false;
  const int slot = take_slot();
  if (carried.kind != CarriedSession::Kind::Unread)
    login_ids_.adopt(slot, {snapshot->cancel_pid, snapshot->cancel_secret});
  auto& session = sessions_[static_cast<std::size_t>(slot)];
  session = std::make_unique<ClientSession>(services_, slot, std::move(socket));
  session->arrive(carried, *std::move(snapshot), connections, listener);
  if (session == nullptr || carried.kind == CarriedSession::Kind::Unread) return true;
  session->publish();
  services_.host.on_idle();
  const bool is_one_of_many = size() > ReturnHistory::kAwake;
  if (is_one_of_many && session->idle_for(runtime_.loop().now(), kActive) &&
      !session->is_too_large() && session->can_sleep())
    suspend(session);
  return true;
}

ClientSession* SessionTable::at(int slot) {
  return slot >= 0 && static_cast<std::size_t>(slot) < sessions_.size()
             ? sessions_[static_cast<std::size_t>(slot)].get()
             : nullptr;
}

ClientSession* SessionTable::awake(int slot) {
  if (!sleepers_.has(slot)) return at(slot);
  ClientSession& session = restore(slot, sleepers_.take(slot));
  rows_.set_asleep(sleepers_.count());
  services_.host.on_idle();
  return &session;
}

} // namespace weir::child
