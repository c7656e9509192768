// What ClientSession does while its read is on a shared connection: see shared_reader.h.
#include "child/session/client_session.h"

namespace weir::child {

ClientSession::Step ClientSession::await_shared_read() {
  set_phase(ClientState::Sharing);
  return Step::Wait;
}

void ClientSession::on_shared_read_done(Monotonic sent_at) {
  client_.traffic.asks(sent_at, false, false);
  finish(Outcome::Local);
  release_unpinned(Pin::None);
}

void ClientSession::on_shared_read_declined() {
  set_phase(ClientState::Idle);
  scheduler_.run_soon();
}

void ClientSession::on_channel_offered() {
  connections_.withdraw();
  set_phase(ClientState::Idle);
  run();
}

} // namespace weir::child
