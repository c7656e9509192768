#include "common/admin/show_pools.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

using shmem::BackendRow;
using shmem::SessionRow;

// Numbers the connections of one child.
class PoolIds {
public:
  int id_of(const BackendRow& backend) {
    const std::pair owner{backend.database.view(), backend.user.view()};
    const int nth = on_node_[{owner.first, owner.second, backend.node}]++;
    return ids_.try_emplace({owner.first, owner.second, nth}, static_cast<int>(ids_.size()))
        .first->second;
  }

private:
  using Key = std::tuple<std::string_view, std::string_view, int>;
  std::map<Key, int> on_node_; // connections seen so far, by node
  std::map<Key, int> ids_;     // by their number on that node
};

std::string_view status_of(const ProcessFacts& process, const BackendRow& backend) {
  if (!backend.client_connected) return "Wait for connection";
  const auto client = std::ranges::find(process.sessions, backend.session, &SessionRow::slot);
  return client != process.sessions.end() ? client_status_text(*client) : "Execute command";
}

} // namespace

Row free_pool_row(const ProcessFacts& process, std::size_t pool_id, std::size_t node) {
  return to_row(process.pid, time_text(process.started_at), process.served, pool_id, node, "", "",
                "", "", "", 0, 0, 0, 0, 0, 0, "Wait for connection", 0, "", "", "");
}

Rowset show_pools(std::span<const ProcessFacts> processes) {
  Rowset out;
  out.columns = {{"pool_pid", kInt4},
                 {"start_time"},
                 {"client_connection_count", kInt8},
                 {"pool_id", kInt4},
                 {"backend_id", kInt4},
                 {"database"},
                 {"username"},
                 {"backend_connection_time"},
                 {"client_connection_time"},
                 {"client_disconnection_time"},
                 {"client_idle_duration", kInt8},
                 {"majorversion", kInt4},
                 {"minorversion", kInt4},
                 {"pool_counter", kInt8},
                 {"pool_backendpid", kInt4},
                 {"pool_connected", kInt4},
                 {"status"},
                 {"load_balance_node", kInt4},
                 {"client_host"},
                 {"client_port"},
                 {"statement"}};
  for (const ProcessFacts& process : processes) {
    PoolIds ids;
    for (const BackendRow& backend : process.backends) {
      out.add(process.pid, time_text(process.started_at), process.served, ids.id_of(backend),
              backend.node, backend.database.view(), backend.user.view(),
              time_text(backend.created_at), time_text(backend.client_since),
              time_text(backend.client_until), 0, 3, 0, backend.uses, backend.pid,
              backend.client_connected, status_of(process, backend), 0, "", "", "");
    }
  }
  return out;
}

} // namespace weir::admin
