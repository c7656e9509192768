// Pooling: acquires, closes and releases a session's server connections. It also decides from which
// pool they come: after the login, only this part changes the client's servers, route and pool key.
#pragma once

#include "child/session/setup/setup_part.h"
#include "child/session/statistics/statistics_part.h"
#include "child/state/login_defaults.h"

namespace weir::child {

class PoolingPart {
public:
  PoolingPart(SessionCore& core, ClientContext& client, TrackingPart& tracking,
              RoutingPart& routing, SetupPart& setup, StatisticsPart& statistics)
      : core_(core), client_(client), tracking_(tracking), routing_(routing), setup_(setup),
        recorder_(statistics.recorder) {}

  // At the login. Returns why the client cannot have its route.
  std::optional<Error> choose_route(int fd);
  // A reload has given the session the standby route, or taken it away.
  void change_route();
  // A reload has moved the database to another server. True if the session has followed now.
  bool follow_route();
  // For a batch that resets a startup parameter, or a value of connect_query, before further
  // statements.
  Step check_startup(const Batch& batch) {
    if (!client_.route().connect_query.empty()) {
      if (const std::string lost = tracking_.sync.baseline_lost_midway(batch); !lost.empty())
        return refuse_reset(lost);
    }
    return tracking_.sync.resets_startup_midway(batch) ? use_startup_packet(batch) : Step::Next;
  }

  // As ConnectionSet::request(). If the pool is full, the attempt has excluded the node.
  // `is_own`: pgweir needs the connection for a query of its own.
  BackendCache::Acquired request(int node, bool is_own, BackendWaiter& waiter);
  // The request has returned no connection.
  void on_unserved(bool is_queued);
  // Whether the batch can use a connection that the session holds already.
  Step reuse(Backend& backend);
  // A transaction uses only connections with the same role and database defaults, and so does a
  // session while it holds a connection to the primary. True if `backend` has other ones.
  bool has_other_defaults(const Backend& backend) const {
    const DefaultsId used = core_.transaction.idle() ? 0 : core_.transaction.split().defaults();
    if (used != 0) return defaults_differ(backend.defaults, used);
    if (core_.connections.all().size() == 1) return false;
    const Backend* primary = core_.connections.primary();
    return primary != nullptr && defaults_differ(backend.defaults, primary->defaults);
  }
  // For such a connection. Restart: the batch avoids it. Disconnect: the transaction cannot go on.
  Step avoid_other_defaults(const Backend& backend, const Batch& batch);
  // After that, replaces the outdated connections whose loss the session would not notice.
  bool has_mixed_defaults() const { return has_mixed_defaults_; }
  void replace_outdated();
  // No transaction starts on a connection above a lowered limit, unless it is pinned.
  bool is_evicted(const Backend& backend);
  void close(Backend& backend, CloseCause cause);
  void close_all(CloseCause cause) {
    while (!core_.connections.empty()) close(*core_.connections.all().front(), cause);
  }
  // These two return false if an invariant is violated.
  [[nodiscard]] bool hold(std::unique_ptr<Backend> backend, BackendUser& user);
  [[nodiscard]] bool release_unpinned(Pin pin);
  Pin pin() const { return tracking_.effects.pin(core_.names.has_unrepeatable()); }

private:
  Step use_startup_packet(const Batch& batch);
  Step refuse_reset(std::string_view parameter);
  PoolStatement pool_statement();
  bool is_replaceable(const Backend& backend) const;
  bool may_release(Pin pin) const;
  bool can_restore_baseline(const Backend& backend);

  SessionCore& core_;
  ClientContext& client_;
  TrackingPart& tracking_;
  RoutingPart& routing_;
  SetupPart& setup_;
  StatementRecorder& recorder_;
  bool has_mixed_defaults_ = false;
};

} // namespace weir::child
