// Keeps the addresses of the HBA file's host names, samehost and samenet current. Each is resolved
// again after dns_max_ttl, on a thread. A name that no longer exists matches no client. If a lookup
// fails for another reason, the last addresses stay in use.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "child/runtime/runtime.h"
#include "child/runtime/thread_pool.h"
#include "common/auth/hba.h"

namespace weir::child {

class HbaHosts {
public:
  explicit HbaHosts(Runtime& runtime) : runtime_(runtime), threads_(runtime.loop()) {}

  const auth::HostNetworks& networks() const { return networks_; }
  // Starts the lookups that are due. Call it once a second.
  void refresh();
  // Returns to the addresses that came with the rules, and looks all names up again.
  void config_changed();

private:
  struct Lookup {
    Monotonic due{};
    bool failing = false; // the last one failed, and that was logged
  };

  void on_answer(const std::string& host, const Result<std::vector<IpNetwork>>& answer);

  Runtime& runtime_;
  ThreadPool threads_;
  auth::HostNetworks networks_;
  std::map<std::string, Lookup> lookups_;
  CallbackGuard guard_;
};

} // namespace weir::child
