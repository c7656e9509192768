// A part of the sweeps: every fault in two dialogues, and a lost connection in the other settings.
// test/sweeps has all of them.
#include "test/session/fault_sweep.h"

#include <gtest/gtest.h>

namespace weir::test {
namespace {

class EveryFault : public testing::TestWithParam<Fault> {};

TEST_P(EveryFault, in_a_split_transaction_and_in_copy) {
  Stage stage;
  FaultSweep(stage, GetParam()).run({"failed_transaction", "copy_in_transaction"});
}
INSTANTIATE_TEST_SUITE_P(Sweep, EveryFault, testing::ValuesIn(kEveryFault),
                         [](const auto& fault) { return name_of(fault.param); });

TEST(LostConnection, in_session_pooling) {
  Stage stage(Settings{{"pool_mode", "session"}});
  FaultSweep(stage, Fault::Cut).run({"prepared_read", "pipeline"});
}

TEST(LostConnection, with_global_reads) {
  Stage stage(Settings{{"causal_reads", "global"}});
  FaultSweep(stage, Fault::Cut).run({"read", "reading_transaction"});
}

TEST(LostConnection, with_tls) {
  Stage stage({}, Transport::Tls);
  FaultSweep(stage, Fault::Cut).run({"long_read", "described_write"});
}

} // namespace
} // namespace weir::test
