#include "child/cancel_desk.h"

#include <utility>
#include <vector>

#include "child/session/client_session.h"
#include "child/session_table.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kDeskPatience{1};

} // namespace

CancelDesk::CancelDesk(const BackendServices& services, SessionTable& sessions)
    : runtime_(services.runtime), sessions_(sessions), peers_(services), replicas_(services) {}

// There is room for more children than there are.
bool CancelDesk::is_there(int child) const {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  return child >= 0 && child < mapping.children() &&
         mapping.child_row(child).state.load(std::memory_order_relaxed) != shmem::ChildState::Empty;
}

bool CancelDesk::post(int child, const shmem::CancelNote& note) {
  if (!is_there(child) || !runtime_.context().mapping->cancel_mailbox(child).post(note))
    return false;
  runtime_.wake_child(child);
  return true;
}

void CancelDesk::route(CancelKey key, const Over& over) {
  const auto peer_id = static_cast<int>(runtime_.config().peer_id);
  const CancelRoute route = route_of(key, peer_id, runtime_.config().settings.peers);
  switch (route.kind) {
  case CancelRoute::Kind::Peer: return peers_.forward(route.peer, route.key, over);
  case CancelRoute::Kind::NoSuchPeer:
    log::print(log::Level::Log, {},
               "dropped a cancel request for peer {}: the peer is not listed in [peers]",
               route.peer);
    return over();
  case CancelRoute::Kind::NoHopsLeft:
    log::print(
        log::Level::Log, {},
        "dropped a cancel request for peer {}: it was forwarded too many times; check [peers] on each instance",
        route.peer);
    return over();
  case CancelRoute::Kind::Own: break;
  }
  const bool has_replicas = peer_id == 0 && !runtime_.config().peer_host.empty();
  const bool may_forward = has_replicas && is_login_id(key.pid);
  if (has_replicas) key.pid &= ~kForwardedBit;
  ask(key, shmem::CancelNote::Action::Cancel, [=, this](const shmem::CancelNote* found) {
    found == nullptr&& may_forward ? replicas_.forward(key, over) : over();
  });
}

void CancelDesk::locate(std::uint32_t login_id, Located done) {
  ask({login_id, 0}, shmem::CancelNote::Action::Locate,
      [done = std::move(done)](const shmem::CancelNote* answer) {
        if (answer == nullptr) return done(std::nullopt);
        done(LocatedClient{{answer->pid, answer->secret},
                           std::string(answer->role.view()),
                           answer->role_namespace});
      });
}

void CancelDesk::signal(CancelKey key, parser::Signal signal, std::function<void(bool)> done) {
  ask(key,
      signal == parser::Signal::Cancel ? shmem::CancelNote::Action::Cancel
                                       : shmem::CancelNote::Action::Terminate,
      [done = std::move(done)](const shmem::CancelNote* answer) { done(answer != nullptr); });
}

void CancelDesk::ask(CancelKey key, shmem::CancelNote::Action action, Answered over) {
  if (!is_login_id(key.pid)) return over(nullptr);
  const process::RoleContext& context = runtime_.context();
  shmem::CancelNote note{.pid = key.pid,
                         .secret = key.secret,
                         .received_ms = monotonic_milliseconds(monotonic_now()),
                         .asker = context.slot,
                         .number = ++numbers_,
                         .action = action};
  // With peers a key does not tell the child. A child that has exited has passed its clients on.
  const int first = first_child_of(key.pid, context.mapping->children());
  const bool asks_all = runtime_.config().peer_id != 0 || !is_there(first);
  note.passed_on = asks_all;
  int answers = 0;
  for (int child = 0; child < context.mapping->children(); ++child) {
    if ((asks_all || child == first) && post(child, note)) ++answers;
  }
  if (answers == 0) return over(nullptr);
  asked_[note.number] = {std::move(over), answers, runtime_.loop().now()};
}

void CancelDesk::look() {
  const process::RoleContext& context = runtime_.context();
  for (const shmem::CancelNote& note : context.mapping->cancel_mailbox(context.slot).drain())
    note.answer ? answered(note) : deal_with(note);
}

// False if this child does not have the client.
bool CancelDesk::act(shmem::CancelNote& note) {
  const LoginIds& ids = sessions_.login_ids();
  ClientSession* session = sessions_.awake(note.action == shmem::CancelNote::Action::Locate
                                               ? ids.find_id(note.pid)
                                               : ids.find({note.pid, note.secret}));
  if (session == nullptr) return false;
  switch (note.action) {
  case shmem::CancelNote::Action::Cancel: session->cancel(note.received_ms); break;
  case shmem::CancelNote::Action::Terminate: session->shut_down(); break;
  case shmem::CancelNote::Action::Locate:
    if (session->login_info() == nullptr) return false; // the console has no server role
    note.secret = session->cancel_key().secret;
    note.role.assign(session->identity().key.user);
    note.role_namespace = session->login_info()->servers->role_namespace();
    break;
  }
  return true;
}

void CancelDesk::deal_with(const shmem::CancelNote& note) {
  shmem::CancelNote answer = note;
  answer.answer = true;
  answer.found = act(answer);
  std::vector<int> others;
  if (!answer.found && !note.passed_on) {
    // The client may have been moved to another child: nobody knows to which.
    for (int child = 0; child < runtime_.context().mapping->children(); ++child) {
      if (child != runtime_.context().slot && is_there(child)) others.push_back(child);
    }
  }
  answer.more = static_cast<std::int32_t>(others.size());
  post(note.asker, answer); // before the others can answer
  shmem::CancelNote passed_on = note;
  passed_on.passed_on = true;
  for (const int child : others) post(child, passed_on);
}

void CancelDesk::answered(const shmem::CancelNote& note) {
  const auto it = asked_.find(note.number);
  if (it == asked_.end()) return;
  it->second.answers += note.more - 1;
  if (it->second.answers > 0 && !note.found) return;
  const Answered over = std::move(it->second.over);
  asked_.erase(it);
  over(note.found ? &note : nullptr);
}

void CancelDesk::sweep(Monotonic now) {
  std::vector<Answered> given_up;
  std::erase_if(asked_, [&](auto& one) {
    if (now - one.second.since < kDeskPatience) return false;
    given_up.push_back(std::move(one.second.over));
    return true;
  });
  for (const Answered& over : given_up) over(nullptr);
}

} // namespace weir::child
