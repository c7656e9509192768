// Owns the client sessions of a child, by slot. An idle session is suspended to a snapshot and
// resumed when its client sends something, and can migrate to another child.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <vector>

#include "child/login_ids.h"
#include "child/session/client_session.h"
#include "child/sleepers.h"
#include "child/suspension.h"

namespace weir::child {

class SessionTable {
public:
  // `on_removed` is called after a session has ended or migrated.
  SessionTable(const SessionServices& services, std::function<void()> on_removed);

  void add(UniqueFd socket, std::string peer, int peer_port);
  // Takes over a client from another child. `bytes` is its snapshot.
  void adopt(Bytes bytes, UniqueFd socket);
  void remove(int slot);

  std::size_t size() const { return sessions_.size() - free_slots_.size(); }
  // Clients accepted since the child started.
  std::uint64_t served() const { return served_; }
  std::uint64_t next_number() { return ++session_numbers_; }

  LoginIds& login_ids() { return login_ids_; }
  // Resumes the session if it is suspended. Null if the slot is free.
  ClientSession* awake(int slot);

  // These do not see suspended sessions.
  ClientSession* at(int slot);
  std::span<const std::unique_ptr<ClientSession>> sessions() const { return sessions_; }
  // `each` may end sessions but must not add any.
  template <typename Each> void for_each(Each each) {
    for (const auto& session : sessions_) {
      if (session != nullptr) each(*session);
    }
  }
  const Sleepers& sleepers() const { return sleepers_; }

  // To be called kSuspendCheck after a session became idle.
  static constexpr Milliseconds kSuspendCheck{100};
  void suspend_idle();
  void resume_if(const std::function<bool(const Sleepers::Asleep&)>& is_affected);
  void resume_all() {
    resume_if([](const auto&) { return true; });
  }
  // Checks the time limits of all sessions no later than `when`; Monotonic::max() means no
  // deadline. They share one timer, so nothing is armed or disarmed when a query begins or ends,
  // and without limits it never fires.
  void set_deadline(Monotonic when);

  // Assigns that share of the active sessions to `child`; each migrates when it is next idle. Child
  // -1 cancels the assignments. Sessions stay if migration_room() has no place for them.
  void migrate_share(int child, int thousandths);
  void migrate_soon(int slot);
  // For a draining child: distributes the idle sessions over the other children that have room.
  void migrate_idle();

  // An upgrade. While the gate is not open, it applies to later sessions too, and none migrates.
  void hold(ClientSession::Gate gate);
  void release_hold();
  // Passes on every session and removes it. `leave` must carry it, detach it or end it.
  void leave_all(const std::function<void(ClientSession&)>& leave);
  // False if `carried` is invalid.
  bool receive(CarriedSession& carried, UniqueFd socket, std::span<UniqueFd> connections,
               const SharedListener::Place* listener);

private:
  ClientSession& install(int slot, std::unique_ptr<ClientSession> session);
  int take_slot();
  void free_slot(int slot);
  std::size_t room_in(int child) const;
  bool migrate(ClientSession& session, int child);
  void suspend(std::unique_ptr<ClientSession>& session);
  void make_room_for_newcomer(int slot);
  void resume(int slot);
  // Ends sessions that exceeded a time limit, and schedules the next check.
  void check_times();
  ClientSession& restore(int slot, Sleepers::Asleep asleep);

  const SessionServices& services_;
  Runtime& runtime_;
  SharedRows& rows_;
  std::function<void()> on_removed_;
  Sleepers sleepers_;
  std::vector<std::unique_ptr<ClientSession>> sessions_; // null: free or suspended
  std::vector<ReturnHistory> returns_;                   // by slot
  std::vector<int> free_slots_;
  std::array<int, 128> newcomers_{}; // slots of the most recent clients
  LoginIds login_ids_{runtime_};
  std::uint64_t session_numbers_ = 0;
  std::uint64_t served_ = 0;
  ClientSession::Gate gate_ = ClientSession::Gate::Open;
  Timer time_check_;
  Monotonic time_check_at_ = Monotonic::max();
};

} // namespace weir::child
