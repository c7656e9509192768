#include "test/support/network.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <sched.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <stdexcept>

namespace weir::test {
namespace {

UniqueFd current() {
  return UniqueFd(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
}

void enter(int network) {
  if (setns(network, CLONE_NEWNET) != 0)
    throw std::runtime_error(std::string("setns: ") + std::strerror(errno));
}

UniqueFd make_namespace() {
  const UniqueFd before = current();
  if (unshare(CLONE_NEWNET) != 0)
    throw std::runtime_error(std::string("unshare: ") + std::strerror(errno));
  UniqueFd made = current();
  enter(before.get());
  return made;
}

bool there(const char* program) {
  for (const char* folder : {"/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"}) {
    if (access((std::string(folder) + program).c_str(), X_OK) == 0) return true;
  }
  return false;
}

} // namespace

InNetwork::InNetwork(int network) : before_(current()) {
  enter(network);
}
InNetwork::~InNetwork() {
  if (setns(before_.get(), CLONE_NEWNET) != 0) std::abort();
}

std::string Network::why_not() {
  for (const char* program : {"ip", "nft", "arping", "ping"}) {
    if (!there(program)) return fmt::format("the program {} is missing", program);
  }
  const UniqueFd before = current();
  if (unshare(CLONE_NEWNET) != 0)
    return fmt::format("no right to make network namespaces ({}): run as root",
                       std::strerror(errno));
  const bool may_set = system("ip link set lo up 2>/dev/null") == 0; // NOLINT(cert-env33-c)
  enter(before.get());
  return may_set ? "" : "no right to set up interfaces (CAP_NET_ADMIN)";
}

std::string Network::address(int machine) {
  return fmt::format("10.77.0.{}", machine + 1);
}
std::string Network::free_address(int number) {
  return fmt::format("10.77.0.{}", number + 100);
}

Network::Network(int machines) : switch_(make_namespace()) {
  run_in(
      switch_.get(),
      "ip link set lo up && ip link add switch type bridge forward_delay 0 && ip link set switch up");
  for (int i = 0; i < machines; ++i) {
    machines_.push_back(make_namespace());
    run_in(
        switch_.get(),
        fmt::format(
            "ip link add port{0} type veth peer name eth0 netns /proc/{1}/fd/{2} && ip link set port{0} master switch up",
            i, getpid(), fd(i)));
    run(i, fmt::format("ip link set lo up && ip addr add {}/24 dev eth0 && ip link set eth0 up",
                       address(i)));
  }
}

std::string Network::run_in(int network, const std::string& command) const {
  const InNetwork inside(network);
  SpawnOptions options;
  options.argv = {"/bin/sh", "-c", command};
  options.environment["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin";
  options.as_server_user = false;
  const Output output = test::run(options);
  EXPECT_EQ(output.code, 0) << command << "\n" << output.out;
  return output.out;
}

std::string Network::run(int machine, const std::string& command) const {
  return run_in(fd(machine), command);
}

SpawnOptions Network::in(int machine, SpawnOptions options) const {
  options.network = fd(machine);
  return options;
}

bool Network::has_address(int machine, const std::string& address) const {
  const InNetwork inside(fd(machine));
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) throw std::runtime_error("getifaddrs");
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owned(list, &freeifaddrs);
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    char text[NI_MAXHOST] = {};
    if (each->ifa_addr != nullptr &&
        getnameinfo(each->ifa_addr, sizeof(sockaddr_in6), text, sizeof text, nullptr, 0,
                    NI_NUMERICHOST) == 0 &&
        address == text)
      return true;
  }
  return false;
}

void Network::unplug(int machine) const {
  run_in(switch_.get(), fmt::format("ip link set port{} down", machine));
}
void Network::plug(int machine) const {
  run_in(switch_.get(), fmt::format("ip link set port{} up", machine));
}

void Network::deafen(int to, int from) const {
  run(to,
      fmt::format(
          "nft 'add table inet test; add chain inet test in {{ type filter hook input priority 0; }}; add rule inet test in ip saddr {} drop'",
          address(from)));
}
void Network::hear_all(int machine) const {
  run(machine, "nft 'add table inet test; delete table inet test'");
}

} // namespace weir::test
