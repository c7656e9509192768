#include "parent/problem_publisher.h"

#include "monitor/problems.h"

namespace weir::parent {

void ProblemPublisher::follow_cluster(std::uint64_t epoch) {
  shmem::FailoverStatus failover;
  mapping_.status().failover.read(failover);
  const std::pair now(epoch, failover.mode);
  if (std::exchange(followed_, now) != now) publish();
}

void ProblemPublisher::publish() {
  const auto list = std::make_unique<shmem::ProblemList>();
  for (const monitor::Problem& problem : monitor::find_problems(observer_.summary())) {
    const std::size_t index = list->count++;
    if (index >= list->rows.size()) continue;
    shmem::ProblemList::Row& row = list->rows.at(index);
    row.level.assign(urgency_name(problem.urgency));
    row.code.assign(problem.code);
    row.message.assign(problem.message);
  }
  mapping_.status().problems.publish(*list);
}

} // namespace weir::parent
