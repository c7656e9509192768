#include "health/check_schedule.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

using shmem::Belief;

struct Row {
  const char* what;
  NodeHealth health;
  bool kept;
  CheckTimes times;
  int ms;
};

TEST(CheckSchedule, Table) {
  const CheckTimes every_five{Milliseconds(5000), Milliseconds(3000)};
  const CheckTimes unset{Milliseconds(0), Milliseconds(0)};
  const NodeHealth up{.belief = Belief::Up, .finding = Finding::Good};
  for (const Row& row : {
           Row{"all is well", up, true, every_five, 5000},
           Row{"no period is set", up, true, unset, 10000},
           Row{"nothing tells when it ends", up, false, every_five, 1000},
           Row{"it is full",
               {.belief = Belief::Up, .finding = Finding::Full},
               true,
               every_five,
               1000},
           Row{"the next try",
               {.belief = Belief::Doubtful, .finding = Finding::Refused},
               false,
               every_five,
               3000},
           Row{"... not in a tight loop",
               {.belief = Belief::Doubtful, .finding = Finding::Refused},
               false,
               unset,
               50},
           Row{"it starts",
               {.belief = Belief::Doubtful, .finding = Finding::Starting},
               false,
               every_five,
               250},
           Row{"it has just gone down",
               {.belief = Belief::Down, .finding = Finding::Refused, .failures = 3},
               false,
               every_five,
               250},
           Row{"it is down for long",
               {.belief = Belief::Down, .finding = Finding::Refused, .failures = 1000},
               false,
               every_five,
               1000},
           Row{"it is coming back",
               {.belief = Belief::Down, .finding = Finding::Good, .good = 1},
               true,
               every_five,
               1000},
           Row{"before the first answer", {}, false, every_five, 1000},
       }) {
    EXPECT_EQ(until_next_check(row.health, row.kept, row.times).count(), row.ms) << row.what;
  }
}

} // namespace
} // namespace weir::health
