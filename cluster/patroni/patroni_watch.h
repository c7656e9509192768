// Polls patroni_urls in the parent, and keeps the last valid reply.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "cluster/patroni/patroni_api.h"
#include "cluster/patroni/patroni_leader.h"
#include "common/shmem/patroni_status.h"

namespace weir::cluster {

class PatroniWatch {
public:
  // A server's node number; -1 if it is not a node.
  using NodeOf = std::function<int(const config::ServerAddress&)>;

  // `on_outcome` is called after each request.
  PatroniWatch(EventLoop& loop, std::function<void()> on_outcome)
      : loop_(loop), on_outcome_(std::move(on_outcome)) {}

  // Call it at the start and after each reload.
  void configure(const config::Config& config, const security::PatroniTls& tls,
                 const config::Discovered& discovered);
  // Writes wait without a primary, so the API is polled more often then.
  void set_urgent(bool is_urgent);

  // Null unless the last request has succeeded.
  const PatroniCluster* current() const { return last_ && problem_.empty() ? &*last_ : nullptr; }
  PatroniOrders orders(const NodeOf& node_of) const;
  shmem::PatroniStatus status(const NodeOf& node_of) const;

private:
  void poll();
  void on_reply(Result<PatroniCluster> reply);
  void log_changes(const PatroniCluster& now) const;

  EventLoop& loop_;
  std::function<void()> on_outcome_;
  std::unique_ptr<PatroniApi> api_; // null without patroni_urls
  Timer next_poll_{loop_, [this] { poll(); }};
  bool is_urgent_ = false;
  std::optional<PatroniCluster> last_;
  std::optional<PatroniMember> leader_; // the last one that a reply has named
  std::string problem_;                 // of the last request
};

} // namespace weir::cluster
