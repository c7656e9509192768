// What the parent hands to a freshly forked process, and nothing else: no globals.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/io/wake.h"
#include "common/base/unique_fd.h"

namespace weir::config {
struct Config;
}
namespace weir::shmem {
class Mapping;
class ServerTokens;
} // namespace weir::shmem
namespace weir::ledger {
class Ledger;
}

namespace weir::security {
class ReloadChannel;
struct Settings;
} // namespace weir::security

namespace weir::upgrade {
struct Packet;
}

namespace weir::process {

// A listening socket, made by the parent before the first fork and shared by all children.
struct ListenSocket {
  UniqueFd fd;
  bool is_unix = false;
};

// A socket for datagrams to one child, which siblings hand server connections over.
struct ParcelChannel {
  UniqueFd receive; // that child's
  UniqueFd send;    // all others'
};

struct RoleContext {
  std::shared_ptr<const config::Config> config;
  std::shared_ptr<const security::Settings> security; // loaded together with `config`
  security::ReloadChannel* reloads = nullptr;         // see security::reload()
  // of `config`: a role that was forked behind a newer one has missed its SIGHUP
  std::uint64_t config_generation = 0;
  // the one shared segment; write only the parts that your role owns
  shmem::Mapping* mapping = nullptr;
  std::shared_ptr<shmem::ServerTokens> server_tokens;
  // of server connections; each process has its own object for the one region
  ledger::Ledger* ledger = nullptr;
  int slot = -1;                                    // row in the child table (role child), else -1
  std::vector<ListenSocket>* sockets = nullptr;     // for clients
  std::vector<ListenSocket>* pcp_sockets = nullptr; // for operators
  std::vector<ListenSocket>* http_sockets = nullptr;
  // One eventfd a process: [0] parent, [1] health, [2] pcp, [3] watchdog, [4] budget, [5 + slot]
  // children. Wake others through it, watch your own.
  std::vector<Wake>* wakes = nullptr;
  std::vector<ParcelChannel>* parcels = nullptr; // by child slot

  std::int64_t client_capacity = INT32_MAX; // of each child: descriptors.h

  int pgweir_id = -1; // of the file pgpool_node_id, with use_watchdog
  // random: what clients are told of a user's salt is the same in every child
  std::string salt_seed;
  // For the choice of nodes. Without it, each process takes a random seed.
  std::optional<std::uint64_t> balancing_seed;

  int upgrade_channel = -1; // this process's own, for upgrade::Follower
  // An upgrade is under way. A child starts as if it had been told to hold.
  bool takes_over = false;
  upgrade::Packet* predecessor = nullptr; // what the role's last process has passed on

  static constexpr std::size_t kParentWake = 0;
  static constexpr std::size_t kHealthWake = 1;
  static constexpr std::size_t kPcpWake = 2;
  static constexpr std::size_t kWatchdogWake = 3;
  static constexpr std::size_t kBudgetWake = 4;
  static constexpr std::size_t kFirstChildWake = 5;

  void wake_parent() const { wakes->at(kParentWake).notify(); }
  Wake& child_wake(int child) const {
    return wakes->at(kFirstChildWake + static_cast<std::size_t>(child));
  }
  void wake_children() const {
    for (std::size_t i = kFirstChildWake; i < wakes->size(); ++i) (*wakes)[i].notify();
  }
};

} // namespace weir::process
