// What ClientSession does for a read that needs no connection of its own: see cached_reader.h and
// shared_reader.h.
#include "child/session/client_session.h"

namespace weir::child {

// Tries the cheapest way first: the cache, a plain read, and then a full plan.
ClientSession::Step ClientSession::answer_or_route(Batch& batch, RoutePlan& plan) {
  const Step step = client_.route().client.caches_results ? read_cached(batch) : Step::Next;
  return step == Step::Next && !plain_.route(batch) ? route(batch, plan) : step;
}

ClientSession::Step ClientSession::read_cached(Batch& batch) {
  if (!exchange_.at_sync_point()) return Step::Next;
  switch (cached_.serve(batch, timers_.query_since())) {
  case CachedReader::Outcome::Miss: return Step::Next;
  case CachedReader::Outcome::Wait: return wait(ClientState::AwaitFill);
  case CachedReader::Outcome::Hit: break;
  }
  client_.traffic.asks(client_.now(), !transaction_.idle(), false);
  finish(Outcome::Local);
  const bool is_free = transaction_.idle() && connections_.empty();
  if (is_free && client_.shares_connections()) release_unpinned(Pin::None);
  return Step::Restart;
}

void ClientSession::serve_again_soon() {
  set_phase(ClientState::Idle);
  scheduler_.run_soon();
}

ClientSession::Step ClientSession::await_shared_read() {
  cached_.on_sent(shared_.backend());
  set_phase(ClientState::Sharing);
  return Step::Wait;
}

void ClientSession::on_shared_read_done(Monotonic sent_at) {
  client_.traffic.asks(sent_at, false, false);
  load_.on_answered();
  finish(Outcome::Local);
  release_unpinned(Pin::None);
}

void ClientSession::on_channel_offered() {
  connections_.withdraw();
  set_phase(ClientState::Idle);
  run();
}

} // namespace weir::child
