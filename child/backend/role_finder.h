// Reports to health which server a node's connections lead to, and in which role.
//
// If no health check can log in, these reports are the only source of roles. RoleFinder then also
// queries the nodes whose role is in doubt, with the login of a recent client. It makes no queries
// while there is a primary and all other nodes are known to be standbys.
#pragma once

#include "child/backend/service_client.h"

namespace weir::child {

class RoleFinder {
public:
  explicit RoleFinder(const BackendServices& services) : services_(services) {}

  // Whether a new pooled connection must run kIdentityQuery.
  bool must_identify(const Backend& backend) const;
  // Takes the result of that query, and sets the connection's `server_id`.
  void on_identified(Backend& backend, const InternalResult& result, Monotonic asked_at);
  // A client's login that role queries may use. Ignored while the health checks report roles.
  void offer(const BackendKey& key, const std::optional<auth::Secret>& secret);

private:
  struct Login {
    BackendKey key;
    std::optional<auth::Secret> secret;
  };

  bool asks_only_role() const;
  void query_due_nodes();
  void query(int node);
  void on_answer(int node, const Result<QueryRows>& rows, Monotonic asked_at);
  void report(int node, ServerId server, bool in_recovery, Monotonic asked_at);

  const BackendServices& services_;
  std::optional<Login> login_;
  NodeMask running_;
  std::map<int, Monotonic> retry_at_;    // of the nodes whose last query failed
  std::optional<Monotonic> rejected_at_; // when a server last rejected kIdentityQuery
  Timer timer_{services_.runtime.loop(), [this] { query_due_nodes(); }};
  CallbackGuard guard_;
};

} // namespace weir::child
