#include "test/support/wait.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <thread>

namespace weir::test {

bool wait_until(const std::function<bool()>& condition, std::chrono::milliseconds patience) {
  using namespace std::chrono_literals;
  const auto began = std::chrono::steady_clock::now();
  while (!condition()) {
    const auto waited = std::chrono::steady_clock::now() - began;
    if (waited > patience) return false;
    // Many conditions open a connection, which takes CPU time from the other tests.
    std::this_thread::sleep_for(std::clamp<std::chrono::nanoseconds>(waited / 4, 10ms, 50ms));
  }
  return true;
}

bool expect_soon(const std::string& what, const std::function<bool()>& condition,
                 std::chrono::milliseconds patience) {
  if (wait_until(condition, patience)) return true;
  ADD_FAILURE() << "waited in vain: " << what;
  return false;
}

} // namespace weir::test
