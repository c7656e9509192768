// Publishes this child's pooled server connections in shared memory, for SHOW and load balancing.
#pragma once

#include <span>
#include <vector>

#include "common/process/role_context.h"

namespace weir::child {

class Backend;
struct BackendKey;

class BackendRows {
public:
  explicit BackendRows(process::RoleContext& context) : context_(context) {}

  void register_backend(Backend& backend);
  void publish_backend(Backend& backend);
  // For each transaction: updates the load at once, and the row at the next publish_old_rows().
  void note_lent(Backend& backend);
  void publish_old_rows();
  void forget_backend(Backend& backend);
  // Health checks no longer watch the address of the open connections to `node`. Makes them fail
  // within some seconds if it stops answering.
  void probe_connections(int node) const;
  // Whether the pool of `key` has a logged-in connection to `node`. It reads every row.
  // Node -1 stands for any. Another child's TLS connection is not Obtainable. One that was opened
  // before `since_ms` of the monotonic clock does not count.
  enum class Among : std::uint8_t { Obtainable, AllChildren };
  bool has_connection(const BackendKey& key, int node, Among among,
                      std::int64_t since_ms = 0) const;
  // By row; null for a free row.
  std::span<Backend* const> backends() const { return backends_; }

private:
  void count_connection(Backend& backend, bool in_use);

  process::RoleContext& context_;
  std::vector<Backend*> backends_;
  std::vector<Backend*> old_rows_;
  std::vector<int> free_rows_;
};

} // namespace weir::child
