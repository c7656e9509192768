// Checks every 10 ms which of the first machines of a Network have an address.
#pragma once

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>

#include "test/support/network.h"

namespace weir::test {

class VipObserver {
public:
  VipObserver(const Network& network, int machines, std::string address)
      : network_(network), machines_(machines), address_(std::move(address)),
        thread_([this](const std::stop_token& stop) { watch(stop); }) {}

  int holder() const { return holder_; } // -1: none
  int most() const { return most_; }     // holders at one time
  int looks() const { return looks_; }
  int changes() const { return changes_; } // of holder()

private:
  void watch(const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++looks_) {
      int last = -1;
      for (int machine = 0; machine < machines_; ++machine) {
        if (!network_.has_address(machine, address_)) continue;
        // The first one is checked again, because the address may have moved between the two looks.
        const bool both = last >= 0 && network_.has_address(last, address_);
        most_ = std::max(most_.load(), both ? 2 : 1);
        last = machine;
      }
      if (holder_.exchange(last) != last) ++changes_;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  const Network& network_;
  const int machines_;
  const std::string address_;
  std::atomic<int> holder_{-1};
  std::atomic<int> most_{0};
  std::atomic<int> looks_{0};
  std::atomic<int> changes_{0};
  std::jthread thread_;
};

} // namespace weir::test
