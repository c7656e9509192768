// Samples the primary's WAL position and the standbys' replay positions, and publishes the
// standbys' horizons in WalPositions (rule 13). It connects at the first request of a child, with
// one connection to each usable node. While a request is unmet it samples every 50 ms, or every 5
// ms if a read has waited in the last second. Otherwise it checks the standbys once a second.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common/pgclient/server_query.h"
#include "common/shmem/mapping.h"
#include "health/wal_history.h"

namespace weir::health {

class WalSampler {
public:
  // Returns the login for a node, or nothing if it must not be sampled.
  using Login = std::function<std::optional<ServerLogin>(const shmem::NodeView&, int node)>;

  WalSampler(EventLoop& loop, shmem::Mapping& mapping, Login login);
  // Call at least once a second, and when health is woken.
  void update();
  // The logins may have changed.
  void reconfigure() { view_.epoch = 0; }

private:
  struct Node {
    std::unique_ptr<ServerQuery> query; // null: not sampled
    ServerLogin login;
    bool primary = false;
    bool failing = false;
    std::int64_t pause = 0; // between attempts while it is failing
    ServerId server = 0;    // of a standby: the one that `horizon` is about
    std::int64_t sent_at = 0;
    std::int64_t horizon = 0;
  };

  void follow_nodes();
  void reset(int node);
  void sample();
  void schedule(std::int64_t now, std::int64_t requested);
  std::int64_t due(const Node& node, std::int64_t requested) const;
  void sample_primary(int node, std::int64_t now);
  void sample_standby(int node, std::int64_t now);
  void on_primary(int node, const SqlRow& row);
  void on_standby(int node, const SqlRow& row);
  void ask(int node, std::int64_t now, std::string sql,
           void (WalSampler::*handler)(int, const SqlRow&));
  std::uint32_t timeline_of(int standby) const;
  Node& at(int node) { return nodes_.at(static_cast<std::size_t>(node)); }

  EventLoop& loop_;
  shmem::Mapping& mapping_;
  shmem::WalPositions& positions_;
  Login login_;
  Timer timer_;
  shmem::NodeView view_;
  std::vector<Node> nodes_;
  WalHistory history_;
  std::int64_t period_ = 0; // between samples while a request is unmet
  std::int64_t timeline_changed_at_ = 0;
  std::uint64_t unflushed_lsn_ = 0; // the earliest sample that the primary has not flushed
  std::int64_t unflushed_since_ = 0;
};

} // namespace weir::health
