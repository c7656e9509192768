// A standby, as the decisions about replication see it.
#pragma once

#include <string>
#include <vector>

#include "common/shmem/replication_facts.h"

namespace weir::cluster {

struct Replica {
  int node = -1;
  bool up = false;        // it answers and follows the primary
  bool candidate = false; // the operator allows its automatic promotion
  shmem::ReplicationFacts facts;
  bool drained = false; // it may be stopped at any time

  std::string name() const { return std::string(facts.name.view()); }
};
using Replicas = std::vector<Replica>;

} // namespace weir::cluster
