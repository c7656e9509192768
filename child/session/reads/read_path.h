// Answers a read without a plan, in the cheapest way that its session and statement allow:
//
//   cached   from the query cache
//   shared   on a connection that serves other sessions' reads at the same time
//   plain    on the session's own connection, with the reply forwarded in one piece
//
// Any other batch, and a read with an unexpected reply, takes the general path.
#pragma once

#include "child/session/reads/cached_reader.h"
#include "child/session/reads/shared_reader.h"
#include "child/session/relay/relay_part.h"

namespace weir::child {

class ReadPath {
public:
  ReadPath(SessionCore& core, TrackingPart& tracking, PreparedPart& prepared, RoutingPart& routing,
           SetupPart& setup, StatisticsPart& statistics, RelayPart& relay, ReadHost& host)
      : core_(core), setup_(setup.connection), relay_(relay),
        verdict_(core, tracking, prepared.statements, routing),
        cache_(core, verdict_, tracking.sync),
        plain_(core, routing.causal, tracking.effects, tracking.writes, prepared.statements,
               statistics.meter),
        shared_(core, setup_, routing, tracking.sync, statistics.recorder, statistics.meter, plain_,
                host),
        cached_(core, verdict_, cache_, routing.causal, prepared.statements, statistics.recorder,
                host) {}

  const CacheAccess& cache() const { return cache_; }
  // Between transactions. The verdict on plain reads holds until another kind of batch, or
  // suspend().
  void judge_session() {
    const bool is_pinned = core_.client.shares_connections() && !core_.connections.empty();
    plain_.allow(!is_pinned && verdict_.objection(Reader::Plain).empty());
  }
  void suspend() { plain_.allow(false); }

  // After Next, the batch needs a plan unless it is active().
  Step start(Batch& batch) {
    if (core_.client.route().client.caches_results && core_.exchange.at_sync_point()) {
      if (Step step = cached_.serve(batch); step != Step::Next) return step;
    }
    plain_.route(batch);
    return Step::Next;
  }
  // The current batch has its target without a plan. The next four require that.
  bool active() const { return plain_.active(); }
  bool runs_code() const { return plain_.read().calls_user_functions(); }
  // True if it has a place on a shared connection: an existing one, or else the session's `own`.
  bool share(Backend* own = nullptr) {
    if (!(own != nullptr ? shared_.open_channel(*own) : shared_.join(verdict_))) return false;
    cached_.on_sent(shared_.backend());
    return true;
  }
  void on_queued() { shared_.on_waiting(); }
  // As SetupPart::prepare(). It restarts if the batch needs a plan after all.
  Step prepare(Backend& backend, Batch& batch) {
    if (!plain_.read().can_run_on(backend)) {
      suspend();
      return Step::Restart;
    }
    // The batch is then kept for a retry, in case the server has lost the statement.
    if (plain_.read().form() == PlainRead::Form::Prepared)
      batch.items.front().naming = Naming::Shared;
    if (auto query = setup_.next_settings_query(backend, batch, runs_code()))
      return Step::run(std::move(query));
    return core_.attempt.node() == backend.node() ? Step::Next : Step::Restart;
  }
  // The remaining functions are for any batch.
  void before_send(Backend& backend) {
    cached_.on_sent(backend);
    if (active()) plain_.before_send(backend);
  }
  // True if the bytes of the active connection were a whole reply, which the client now has.
  bool take_reply(Backend& backend, Bytes bytes) {
    if (core_.cancel.in_progress()) suspend();
    const bool is_whole = plain_.take_reply(backend, bytes);
    shared_.on_own_reply(backend, bytes.size(), is_whole);
    if (is_whole) relay_.replies.on_bypassed();
    return is_whole;
  }
  // The server's time for the read ends with the first bytes, and not with the wait for a sample.
  void on_reply_held(Backend& backend, Bytes bytes) {
    if (active())
      shared_.on_own_reply(backend, bytes.size(), plain_.read().match_reply(bytes).has_value());
  }
  void on_finished(bool answered) { answered ? cached_.on_finished() : cached_.abandon(); }
  void next_batch() { cached_.next_batch(); }
  void stop_waiting() {
    shared_.stop_waiting();
    cached_.stop_waiting();
  }
  void abandon() {
    shared_.leave();
    cached_.abandon();
  }

private:
  SessionCore& core_;
  ConnectionSetup& setup_;
  RelayPart& relay_;
  ReadVerdict verdict_;
  CacheAccess cache_;
  PlainReader plain_;
  SharedReader shared_;
  CachedReader cached_;
};

} // namespace weir::child
