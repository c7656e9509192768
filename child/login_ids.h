// The cancel keys of a child's clients, including suspended ones, by slot. A key's process ID is
// the client's login ID.
#pragma once

#include <optional>
#include <vector>

#include "child/protocol/cancel_key.h"
#include "child/runtime/runtime.h"
#include "common/base/random.h"
#include "common/base/spaced_reports.h"

namespace weir::child {

class LoginIds {
public:
  explicit LoginIds(const Runtime& runtime) : runtime_(runtime) {}

  // For a client that has logged in.
  CancelKey assign(int slot);
  // The client comes from another child, or goes to one, and keeps its key.
  void adopt(int slot, CancelKey key);
  void hand_over(int slot) { at(slot) = {}; }
  void release(int slot);

  // These return the client's slot, or -1.
  int find(CancelKey key) const;
  int find_id(std::uint32_t login_id) const;

private:
  CancelKey& at(int slot);
  CancelKey next_local_key();
  CancelKey next_peer_key();
  // The key's entry in shmem::PeerIdTable, if it has one.
  std::optional<std::uint32_t> table_index(CancelKey key) const;

  const Runtime& runtime_;
  SecretStock secrets_;
  std::vector<CancelKey> keys_; // process ID 0: no client
  SpacedReports shortages_{std::chrono::hours(1)};
};

} // namespace weir::child
