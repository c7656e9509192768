#include "pcp/health_checks.h"

#include <vector>

#include "common/admin/show_health_checks.h"

namespace weir::pcp {

admin::Rowset health_checks_of(shmem::Mapping& mapping, const shmem::NodeView& nodes,
                               bool streaming) {
  std::vector<shmem::CheckCounts> counts(static_cast<std::size_t>(nodes.count));
  for (std::size_t id = 0; id < counts.size(); ++id)
    mapping.observations().read_checks(static_cast<int>(id), counts[id]);
  return admin::show_health_checks(nodes, counts, streaming);
}

} // namespace weir::pcp
