#include "common/admin/show_backend_stats.h"

#include "common/admin/route_reasons.h"
#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

using shmem::ErrorClass;
using shmem::StatementClass;

shmem::NodeTotals totals_of(std::span<const shmem::NodeTotals> totals, std::size_t id) {
  return id < totals.size() ? totals[id] : shmem::NodeTotals{};
}

} // namespace

Rowset show_backend_stats(const shmem::NodeView& nodes, std::span<const shmem::NodeTotals> totals,
                          bool streaming) {
  Rowset out;
  out.columns = {{"node_id", kInt4},
                 {"hostname"},
                 {"port", kInt4},
                 {"status"},
                 {"role"},
                 {"select_cnt", kInt8},
                 {"insert_cnt", kInt8},
                 {"update_cnt", kInt8},
                 {"delete_cnt", kInt8},
                 {"ddl_cnt", kInt8},
                 {"other_cnt", kInt8},
                 {"panic_cnt", kInt8},
                 {"fatal_cnt", kInt8},
                 {"error_cnt", kInt8}};
  for (std::size_t id = 0; id < nodes.size(); ++id) {
    const shmem::Node& node = nodes.nodes[id];
    const shmem::NodeTotals total = totals_of(totals, id);
    using enum StatementClass;
    out.add(id, node.hostname.view(), node.port, status_text(node),
            role_text(nodes, static_cast<int>(id), streaming), total.of(Select), total.of(Insert),
            total.of(Update), total.of(Delete), total.of(Ddl), total.of(Other),
            total.of(ErrorClass::Panic), total.of(ErrorClass::Fatal), total.of(ErrorClass::Error));
  }
  return out;
}

Rowset show_route_stats(const shmem::NodeView& nodes, std::span<const shmem::NodeTotals> totals,
                        bool streaming) {
  Rowset out;
  out.columns = {{"node_id", kInt4}, {"hostname"},         {"port", kInt4},     {"role"},
                 {"reason"},         {"decisions", kInt8}, {"dry_runs", kInt8}, {"explanation"}};
  for (std::size_t id = 0; id < nodes.size(); ++id) {
    const shmem::Node& node = nodes.nodes[id];
    const shmem::NodeTotals total = totals_of(totals, id);
    for (std::size_t i = 0; i < std::size(kRouteReasons); ++i) {
      if (total.decisions[i] == 0 && total.dry_runs[i] == 0) continue;
      out.add(id, node.hostname.view(), node.port,
              role_text(nodes, static_cast<int>(id), streaming), kRouteReasons[i].name,
              total.decisions[i], total.dry_runs[i], kRouteReasons[i].text);
    }
  }
  return out;
}

} // namespace weir::admin
