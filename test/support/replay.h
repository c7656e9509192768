// Makes the standbys of a test's own cluster lag.
#pragma once

#include <gtest/gtest.h>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/wait.h"

namespace weir::test {

// Until it is destroyed, the standbys receive WAL but do not replay it.
class PausedReplay {
public:
  explicit PausedReplay(const Cluster& cluster, std::vector<int> nodes = {1, 2})
      : cluster_(cluster), nodes_(std::move(nodes)) {
    for (const int node : nodes_) {
      Connection standby(cluster_.conninfo(node, "postgres"));
      standby.must("SELECT pg_wal_replay_pause()");
    }
  }
  ~PausedReplay() {
    for (const int node : nodes_)
      Connection(cluster_.conninfo(node, "postgres")).exec("SELECT pg_wal_replay_resume()");
  }
  PausedReplay(const PausedReplay&) = delete;
  PausedReplay& operator=(const PausedReplay&) = delete;

private:
  const Cluster& cluster_;
  std::vector<int> nodes_;
};

// `delay` is a value of recovery_min_apply_delay as SHOW prints it.
inline void delay_replay(const Cluster& cluster, int node, const std::string& delay) {
  Connection standby(cluster.conninfo(node, "postgres"));
  standby.must("ALTER SYSTEM SET recovery_min_apply_delay = '" + delay + "'");
  standby.must("SELECT pg_reload_conf()");
  expect_soon("the delay is set",
              [&] { return standby.value("SHOW recovery_min_apply_delay") == delay; });
}

} // namespace weir::test
