// The time of one allocation for 30,000 tenants.
#include <benchmark/benchmark.h>

#include "budget/allocator.h"

namespace {

void allocate_30000_tenants(benchmark::State& state) {
  std::vector<weir::budget::Claim> claims;
  claims.reserve(30'000);
  for (int i = 0; i < 30'000; ++i)
    claims.push_back({1 + i % 97, {i % 500 == 0 ? 1 : 0, 1 + i % 60, 1 + i % 7}});
  std::uint64_t turn = 0;
  while (state.KeepRunning())
    benchmark::DoNotOptimize(
        weir::budget::allocate(static_cast<std::int32_t>(state.range(0)), claims, ++turn));
}
BENCHMARK(allocate_30000_tenants)->Arg(100)->Arg(5000)->Arg(300'000)->Unit(benchmark::kMillisecond);

} // namespace

BENCHMARK_MAIN();
