#include "common/base/address.h"
#include "watchdog/surroundings.h"

#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace weir::watchdog {
namespace {

TEST(surroundings, names_of_hosts) {
  for (const char* name : {"router", "10.0.0.1", "fe80::1%eth0", "a-b_c.example"})
    EXPECT_TRUE(is_host(name)) << name;
  for (const char* name : {"", "-f", "a b", "a;b", "$(x)", "a\nb"})
    EXPECT_FALSE(is_host(name)) << name;
}

TEST(surroundings, links) {
  char pattern[] = "/tmp/weir_unit_XXXXXX";
  const std::filesystem::path folder = mkdtemp(pattern);
  const auto device = [&](const char* name, const char* state) {
    std::filesystem::create_directories(folder / name);
    std::ofstream(folder / name / "operstate") << state << "\n";
  };
  device("lo", "unknown");
  device("eth0", "down");
  EXPECT_TRUE(has_link(folder, {})) << "none is watched";
  EXPECT_FALSE(has_link(folder, {"any"})) << "loopback does not count";
  EXPECT_FALSE(has_link(folder, {"eth0", "nope", "../eth0"}));
  device("eth1", "up");
  EXPECT_TRUE(has_link(folder, {"any"}));
  EXPECT_TRUE(has_link(folder, {"eth0", "eth1"}));
  EXPECT_FALSE(has_link(folder, {"eth0"}));
  std::filesystem::remove_all(folder);
}

// One that answers is enough; when none does that is told once, and so is the first that does
// again.
TEST(surroundings, trusted_servers) {
  char pattern[] = "/tmp/weir_unit_XXXXXX";
  const std::filesystem::path folder = mkdtemp(pattern);
  std::ofstream(folder / "second") << "";
  EventLoop loop;
  SignalEvent on_chld;
  on_chld.watch(loop, SIGCHLD, [] {});
  int changes = 0;
  bool before = true;
  Surroundings surroundings(
      loop, {{"first", "a b", "second"}, "test -e " + folder.string() + "/%h", "/bin", {}}, [&] {
        EXPECT_NE(surroundings.reached(), before);
        before = surroundings.reached();
        if (++changes == 1)
          std::ofstream(folder / "first") << "";
        else
          loop.stop();
      });
  Timer gone;
  gone.set(loop, [&] { std::filesystem::remove(folder / "second"); });
  gone.arm(Milliseconds(500));
  Timer limit;
  limit.set(loop, [&] { loop.stop(); });
  limit.arm(std::chrono::seconds(60));
  surroundings.start();
  loop.run();
  EXPECT_EQ(changes, 2);
  EXPECT_TRUE(surroundings.reached());
  std::filesystem::remove_all(folder);
}

} // namespace
} // namespace weir::watchdog
