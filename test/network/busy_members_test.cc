// Members on a machine whose cores are all busy.
#include "test/support/vip_fixture.h"

namespace weir::test {
namespace {

class BusyMembers : public VipFixture, public testing::WithParamInterface<int> {};

// WEIR_LOAD=SECONDS sets the duration; the default is 10.
TEST_P(BusyMembers, FullCpuLoadCausesNoTakeover) {
  const char* set = std::getenv("WEIR_LOAD");
  make(GetParam());
  const int changes = observer_->changes();
  std::vector<std::jthread> load;
  const unsigned threads = 2 * std::thread::hardware_concurrency();
  load.reserve(threads);
  for (unsigned i = 0; i < threads; ++i) {
    load.emplace_back([](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
      }
    });
  }
  EXPECT_FALSE(wait_until([&] { return observer_->changes() != changes; },
                          std::chrono::seconds(set != nullptr ? std::atoi(set) : 10)));
  expect_served("full load");
}

INSTANTIATE_TEST_SUITE_P(members, BusyMembers, testing::Values(2, 3),
                         testing::PrintToStringParamName());

} // namespace
} // namespace weir::test
