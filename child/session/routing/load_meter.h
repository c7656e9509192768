// Tells the child's lb::ClusterLoad what a session waits for or runs on each node, and how long its
// reads take. Of a pipeline, only the first batch counts.
#pragma once

#include "child/protocol/batch.h"
#include "child/routing/attempt.h"
#include "child/session/core/client_context.h"

namespace weir::child {

class LoadMeter {
public:
  LoadMeter(const ClientContext& client, const Attempt& attempt)
      : client_(client), attempt_(attempt) {}
  ~LoadMeter() { stop(); }
  LoadMeter(const LoadMeter&) = delete;
  LoadMeter& operator=(const LoadMeter&) = delete;

  // Identifies a batch that only reads, in lb::UsualTimes. 0 for any other. The names of its
  // prepared statements must have been resolved.
  static std::uint64_t read_key(const ClientContext& client, const Batch& batch);
  // The same for one read. It can take much longer in another database.
  static std::uint64_t read_key(const ClientContext& client, const FactsPtr& facts) {
    return std::hash<const void*>()(client.login.get()) +
           (facts->pattern != nullptr ? facts->pattern : facts)->digest.fingerprint;
  }

  // The attempt has its node. Repeating the call for the same node has no effect.
  void start();
  // The server has answered without an error.
  void on_answered();
  // The time since start() says nothing about the node.
  void stop();

private:
  const ClientContext& client_;
  const Attempt& attempt_;
  int node_ = -1;
  int concurrency_ = 0;
  std::uint64_t key_ = 0;
  std::int64_t started_at_us_ = 0;
};

} // namespace weir::child
