// The components that SHOW commands and the admin console use.
#pragma once

#include "child/runtime/pooler_view.h"
#include "child/runtime/runtime.h"
#include "child/servers/cluster.h"

namespace weir::child {

class Leases;
class NodeAsker;
class Survey;

struct ConsoleServices {
  Runtime& runtime;
  Cluster& cluster;
  Leases& leases;
  Survey& survey;
  NodeAsker& node_asker;
  const PoolerView& control;
};

} // namespace weir::child
