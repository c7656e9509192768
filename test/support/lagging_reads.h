// A cluster of the test's own with a counter that is written directly on the primary, for tests of
// what reads through pgweir see of it.
#pragma once

#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/replay.h"

namespace weir::test {

class LaggingReads : public testing::Test {
protected:
  static constexpr const char* kRead = "SELECT n FROM tally";

  LaggingReads() {
    direct_.must("CREATE TABLE tally (n int); INSERT INTO tally VALUES (0)");
    cluster_.wait_replayed();
  }
  static Settings with(const std::string& mode, Settings more = {}) {
    more.insert({{"causal_reads", mode}, {"pool_mode", "transaction"}});
    return more;
  }
  // Returns the new value.
  static std::string increment(Connection& writer) {
    return writer.value("UPDATE tally SET n = n + 1 RETURNING n");
  }
  std::string increment() { return increment(direct_); }

  Cluster cluster_;
  Connection direct_{cluster_.conninfo(0)};
};

} // namespace weir::test
