// Decides from a session's state which readers may answer its next read. Each reader checks the
// statement itself.
#pragma once

#include "child/session/routing/routing_part.h"

namespace weir::child {

enum class Reader : std::uint8_t { Plain, Cached };

class ReadVerdict {
public:
  ReadVerdict(const SessionCore& core, const TrackingPart& tracking,
              const ClientStatements& statements, const RoutingPart& routing)
      : core_(core), tracking_(tracking), statements_(statements), routing_(routing) {}

  // Why not, as a clause; empty if it may. Plain is judged only between transactions.
  std::string_view objection(Reader reader) const;
  // Its plain reads may also run on a connection that other sessions use at the same time.
  bool allows_sharing() const {
    const ClientContext& client = core_.client;
    return client.route().client.read_pipelining && client.shares_connections() &&
           client.config().track_statements;
  }
  bool has_outdated_defaults(const Backend& backend) const {
    return backend.login_change < core_.client.login->oldest_change ||
           backend.route()->results_key != core_.client.route().results_key;
  }

private:
  bool needs_plan() const;
  std::string_view objection_to_cache() const;
  bool needs_server_activity() const;

  const SessionCore& core_;
  const TrackingPart& tracking_;
  const ClientStatements& statements_;
  const RoutingPart& routing_;
};

// How a reader reports to its session.
class ReadHost {
public:
  // The client has its reply, and no exchange has recorded the read.
  virtual void on_read_done(Monotonic sent_at) = 0;
  // The shared connection has ended while it ran the batch.
  virtual void on_shared_lost(const Backend& backend, Monotonic sent_at) = 0;
  // The batch must be served again. Must not run the session's loop at once.
  virtual void serve_again_soon() = 0;
  // The batch should leave its pool's queue and be served again at once.
  virtual void on_channel_offered() = 0;

protected:
  ~ReadHost() = default;
};

} // namespace weir::child
