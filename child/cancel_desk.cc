#include "child/cancel_desk.h"

#include <utility>
#include <vector>

#include "child/peer_cancels.h"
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
    : services_(services), sessions_(sessions), peers_(std::make_unique<PeerCancels>(services)) {}
CancelDesk::~CancelDesk() = default;

CancelKey CancelDesk::new_key(int slot) {
  const auto peer_id = static_cast<int>(services_.runtime.config().peer_id);
  return peer_id > 0 ? peer_key(secrets_.next(), peer_id)
                     : local_key(services_.runtime.context().slot, slot,
                                 static_cast<std::uint32_t>(secrets_.next()));
}

// There is room for more children than there are.
bool CancelDesk::is_there(int child) const {
  shmem::Mapping& mapping = *services_.runtime.context().mapping;
  return child >= 0 && child < mapping.children() &&
         mapping.child_row(child).state.load(std::memory_order_relaxed) != shmem::ChildState::Empty;
}

bool CancelDesk::post(int child, const shmem::CancelNote& note) {
  if (!is_there(child) || !services_.runtime.context().mapping->cancel_mailbox(child).post(note))
    return false;
  services_.runtime.wake_child(child);
  return true;
}

void CancelDesk::route(CancelKey key, const Over& over) {
  const auto peer_id = static_cast<int>(services_.runtime.config().peer_id);
  const CancelRoute route = route_of(key, peer_id, services_.runtime.config().settings.peers);
  switch (route.kind) {
  case CancelRoute::Kind::Peer: return peers_->forward(route.peer, route.key, over);
  case CancelRoute::Kind::NoSuchPeer:
    log::print(log::Level::Log, {},
               "a cancel request for peer {} is lost: [peers] has no such line", route.peer);
    return over();
  case CancelRoute::Kind::NoHopsLeft:
    log::print(log::Level::Log, {},
               "a cancel request for peer {} is lost: it was handed on too often", route.peer);
    return over();
  case CancelRoute::Kind::Own: break;
  }
  const std::uint32_t number = ++numbers_;
  const shmem::CancelNote note{key.pid,
                               key.secret,
                               monotonic_milliseconds(monotonic_now()),
                               false,
                               services_.runtime.context().slot,
                               number};
  const int owner = static_cast<int>((key.pid - 1) >> 20U);
  int answers = 0;
  // With peers a key does not tell the child.
  for (int child = 0; child < services_.runtime.context().mapping->children(); ++child) {
    if (peer_id == 0 && (child != owner || key.pid == 0)) continue;
    if (post(child, note)) ++answers;
  }
  if (answers == 0) return over();
  asked_[number] = {over, answers, services_.runtime.loop().now()};
}

void CancelDesk::look() {
  for (const shmem::CancelNote& note :
       services_.runtime.context()
           .mapping->cancel_mailbox(services_.runtime.context().slot)
           .drain()) {
    if (note.answer) {
      answered(note);
    } else {
      deal_with(note);
    }
  }
}

void CancelDesk::deal_with(const shmem::CancelNote& note) {
  shmem::CancelNote answer = note;
  answer.answer = true;
  ClientSession* session = sessions_.find({note.pid, note.secret});
  if (session != nullptr) session->cancel(note.received_ms);
  std::vector<int> others;
  if (session == nullptr && !note.passed_on && services_.runtime.config().peer_id == 0) {
    // The client may have been moved to another child: nobody knows to which.
    for (int child = 0; child < services_.runtime.context().mapping->children(); ++child) {
      if (child != services_.runtime.context().slot && is_there(child)) others.push_back(child);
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
  if (it->second.answers > 0) return;
  const Over over = std::move(it->second.over);
  asked_.erase(it);
  over();
}

void CancelDesk::sweep(Monotonic now) {
  std::vector<Over> given_up;
  std::erase_if(asked_, [&](auto& one) {
    if (now - one.second.since < kDeskPatience) return false;
    given_up.push_back(std::move(one.second.over));
    return true;
  });
  for (const Over& over : given_up) over();
}

} // namespace weir::child
