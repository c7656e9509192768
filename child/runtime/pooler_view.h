// A child's copy of the state that PAUSE, DISABLE, KILL and the related commands set.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/shmem/mapping.h"

namespace weir::child {

// The clients that have to be disconnected, and the statements that have to be canceled.
struct Kills {
  bool all = false;
  std::set<std::string, std::less<>> databases;
  std::set<std::uint64_t> clients; // by serial number
  std::vector<shmem::PoolerState::Cancel> cancels;

  bool any() const { return all || !databases.empty() || !clients.empty(); }
};

class PoolerView {
public:
  // Commands that were given earlier disconnect nobody here.
  explicit PoolerView(shmem::Mapping& mapping) : mapping_(mapping) { refresh(); }

  const shmem::PoolerState& state() const { return *state_; }
  // Reads the parent's state. Returns nothing, after one load, if it has not changed.
  std::optional<Kills> refresh();

private:
  shmem::Mapping& mapping_;
  std::unique_ptr<shmem::PoolerState> state_ = std::make_unique<shmem::PoolerState>();
};

} // namespace weir::child
