// Publishes monitor::find_problems() for SHOW WARNINGS and doctor (rule 65).
#pragma once

#include "monitor/observer.h"

namespace weir::parent {

class ProblemPublisher {
public:
  explicit ProblemPublisher(const process::RoleContext& context)
      : mapping_(*context.mapping), observer_(context) {}

  // Call once a second.
  void tick() {
    observer_.tick();
    publish();
  }
  void reloaded() {
    observer_.read_certificates();
    publish();
  }
  // Publishes at once if the node table or the failover mode has changed, so that the list agrees
  // with the reply to an operator's command.
  void follow_cluster(std::uint64_t epoch);
  void publish();

private:
  shmem::Mapping& mapping_;
  monitor::Observer observer_;
  std::pair<std::uint64_t, shmem::FailoverMode> followed_{};
};

} // namespace weir::parent
