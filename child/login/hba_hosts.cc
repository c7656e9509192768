#include "child/login/hba_hosts.h"

#include <utility>

#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::child {

void HbaHosts::refresh() {
  const std::optional<auth::Hba>& hba = runtime_.security().hba;
  if (!hba) return;
  for (const auth::HbaEntry& entry : hba->entries) {
    if (entry.host.empty()) continue;
    Lookup& lookup = lookups_[entry.host];
    if (runtime_.loop().now() < lookup.due) continue;
    lookup.due = Monotonic::max(); // until the answer
    threads_.run([host = entry.host] { return auth::resolve_networks(host); }, guard_,
                 [this, host = entry.host](const auto& answer) { on_answer(host, answer); });
  }
}

void HbaHosts::config_changed() {
  guard_.cancel();
  networks_.clear();
  lookups_.clear();
  refresh();
}

void HbaHosts::on_answer(const std::string& host, const Result<std::vector<IpNetwork>>& answer) {
  Lookup& lookup = lookups_[host];
  lookup.due = runtime_.loop().now() + std::chrono::seconds(runtime_.config().dns_max_ttl);
  const bool was_failing = std::exchange(lookup.failing, !answer);
  if (answer) {
    networks_[host] = *answer;
    return;
  }
  const bool absent = answer.error().sqlstate == sqlstate::kUndefinedObject;
  if (absent) networks_[host].clear();
  if (!was_failing) {
    log::warning("could not resolve host name \"{}\" in the HBA file: {}; {}", host,
                 answer.error().message,
                 absent ? "its rules match no client" : "its last addresses stay in use");
  }
}

} // namespace weir::child
