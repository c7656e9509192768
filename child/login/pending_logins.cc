#include "child/login/pending_logins.h"

#include <poll.h>

#include "common/base/sqlstate.h"

namespace weir::child {

PendingLogins::Ticket PendingLogins::add(ClientConnection& client, Monotonic now) {
  rows_.set_unauthenticated(pending_.size() + 1);
  return pending_.insert(pending_.end(), {&client, now});
}

void PendingLogins::remove(Ticket ticket) {
  pending_.erase(ticket);
  rows_.set_unauthenticated(pending_.size());
}

bool PendingLogins::make_room(std::size_t limit, Monotonic now) {
  if (pending_.size() < limit || pending_.empty()) return true;
  if (now - pending_.front().since < kGrace) return false;
  pending_.front().client->fail(make_fatal(sqlstate::kTooManyConnections,
                                           "too many clients are logging in", {},
                                           "See max_pending_logins."));
  return true;
}

bool PendingLogins::free_descriptor(Monotonic now) {
  for (const Pending& one : pending_) {
    if (now - one.since < kSilentGrace) break;
    pollfd unread{one.client->stream().fd(), POLLIN, 0};
    if (!one.silent || ::poll(&unread, 1, 0) != 0) continue;
    one.client->fail(make_fatal(sqlstate::kTooManyConnections, "Sorry, too many clients already",
                                "The child process is at its limit of open files."));
    return true;
  }
  return make_room(0, now);
}

} // namespace weir::child
