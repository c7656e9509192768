// Every fault at every message of every dialogue.
#include <gtest/gtest.h>

#include "test/session/fault_sweep.h"

namespace weir::test {
namespace {

class Sweep : public testing::TestWithParam<Fault> {};

TEST_P(Sweep, transaction_pooling) {
  Stage stage;
  FaultSweep(stage, GetParam()).run();
}

TEST_P(Sweep, session_pooling) {
  Stage stage(Settings{{"pool_mode", "session"}});
  FaultSweep(stage, GetParam()).run();
}

TEST_P(Sweep, first_login) {
  Stage stage;
  FaultSweep(stage, GetParam(), Start::Cold).run({"write_then_read"});
}

TEST_P(Sweep, tls) {
  Stage stage({}, Transport::Tls);
  FaultSweep(stage, GetParam()).run({"long_read", "described_write", "copy_in"});
}

INSTANTIATE_TEST_SUITE_P(Faults, Sweep, testing::ValuesIn(kEveryFault),
                         [](const auto& fault) { return name_of(fault.param); });

} // namespace
} // namespace weir::test
