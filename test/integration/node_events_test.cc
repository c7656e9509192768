// Node commands for changes that a reload makes.
#include <gtest/gtest.h>

#include <memory>

#include "test/support/meddler.h"
#include "test/support/shown.h"

namespace weir::test {
namespace {

TEST(NodeEventsTest, a_change_by_a_reload_runs_its_command) {
  auto route = std::make_unique<Meddler>(Cluster::shared().port(1));
  Pgweir weir(Cluster::shared(), {{"backend_port1", std::to_string(route->port())},
                                  {"backend_flag1", "'DISALLOW_TO_FAILOVER'"},
                                  {"standby_failover_command", "'echo lost %d'"}});
  route.reset();
  expect_soon("it is quarantined", [&] { return shown(weir, 1, "status") == "quarantine"; });
  weir.set("backend_flag1", "'ALLOW_TO_FAILOVER'");
  weir.reload();
  expect_soon("the command runs",
              [&] { return weir.logged("running standby_failover_command for node 1"); });
}

} // namespace
} // namespace weir::test
