// Three etcd members on loopback as pgweir runs them, and one event loop for all.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/io/event.h"
#include "test/support/process.h"
#include "watchdog/etcd_member/etcd_member.h"

namespace weir::test {

inline int reserve_two_ports() {
  int before = reserve_port();
  for (int port = reserve_port();; before = std::exchange(port, reserve_port())) {
    if (port == before + 1) return before;
  }
}

class MemberTest : public testing::Test {
protected:
  void SetUp() override {
    std::signal(SIGPIPE, SIG_IGN);
    SpawnOptions look;
    look.argv = {"/bin/sh", "-c", "command -v etcd"};
    if (run(look).code != 0) GTEST_SKIP() << "there is no etcd (Debian package etcd-server)";
    folder_ = make_folder("member");
    for (int i = 0; i < 3; ++i) machines_.push_back({"127.0.0.1", reserve_two_ports()});
  }
  void TearDown() override {
    for (auto& member : members_) member.reset();
    if (!folder_.empty()) remove_folder(folder_);
  }

  std::string folder(int machine) const { return folder_ + "/" + std::to_string(machine); }
  void start(int machine) {
    watchdog::MemberSettings settings;
    settings.machine = machine;
    settings.machines = machines_;
    settings.folder = folder(machine);
    settings.authkey = "a secret";
    member(machine) = std::make_unique<watchdog::EtcdMember>(loop_, settings);
    const Status started = member(machine)->start();
    ASSERT_TRUE(started) << started.error().one_line();
  }
  std::unique_ptr<watchdog::EtcdMember>& member(int machine) {
    return members_.at(static_cast<std::size_t>(machine));
  }

  // Runs the loop until CONDITION holds.
  bool reached(const std::function<bool()>& condition,
               Milliseconds patience = std::chrono::seconds(60)) {
    const Monotonic end = monotonic_now() + patience;
    Timer poll;
    poll.set(loop_, [&] { poll.arm(Milliseconds(20)); });
    poll.arm(Milliseconds(0));
    while (!condition()) {
      if (monotonic_now() > end) return false;
      loop_.turn();
    }
    return true;
  }
  bool all_work() {
    return std::ranges::all_of(
        members_, [](const auto& member) { return member != nullptr && member->works(); });
  }
  pid_t etcd(int machine) const {
    for (const pid_t pid : all_processes()) {
      const std::string line = command_line(pid);
      if (line.starts_with("etcd ") &&
          line.find("--data-dir " + folder(machine) + "/data ") != std::string::npos)
        return pid;
    }
    return -1;
  }
  std::string states() {
    std::string all;
    for (const auto& member : members_)
      all += (member == nullptr ? "none" : member->state()) + "; ";
    return all;
  }

  std::string folder_;
  std::vector<watchdog::MemberMachine> machines_;
  EventLoop loop_;
  std::array<std::unique_ptr<watchdog::EtcdMember>, 3> members_;
};

} // namespace weir::test
