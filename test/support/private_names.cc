#include "test/support/private_names.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "test/support/process.h"

namespace weir::test {
namespace {

void require(bool succeeded, const char* what) {
  if (!succeeded) throw std::system_error(errno, std::generic_category(), what);
}

void run_as_root(const std::string& command) {
  SpawnOptions options;
  options.argv = {"/bin/sh", "-ec", "PATH=$PATH:/usr/sbin:/sbin; " + command};
  options.as_server_user = false;
  const Output output = run(options);
  if (output.code != 0) throw std::runtime_error(command + ": " + output.out);
}

void filter_packets(const std::string& address, const std::string& action) {
  run_as_root("nft 'add table inet names; "
              "add chain inet names input { type filter hook input priority 0; }; "
              "add rule inet names input ip daddr " +
              address + " " + action + "'");
}

// RFC 1035, section 4.1. Empty if the query is malformed.
std::string dns_answer(std::string query, const std::vector<std::string>& addresses,
                       const std::map<std::string, int>& errors) {
  using namespace std::string_literals;
  constexpr std::size_t kHeaderSize = 12;
  const std::size_t name_end = query.find('\0', kHeaderSize);
  if (name_end == std::string::npos || query.size() < name_end + 5) return {};
  query.resize(name_end + 5);
  const bool type_a = query.compare(name_end + 1, 2, "\0\1"s) == 0;
  query.replace(2, 2, addresses.empty() ? "\x81\x82" : "\x81\x80");
  query.replace(6, 6, 6, '\0');
  for (const auto& [label, code] : errors) {
    if (query.find(static_cast<char>(label.size()) + label, kHeaderSize) == std::string::npos)
      continue;
    query[3] = static_cast<char>(0x80 | code);
    return query;
  }
  if (!type_a) return query;
  query[7] = static_cast<char>(addresses.size());
  for (const std::string& address : addresses) {
    std::array<char, 4> bytes{};
    inet_pton(AF_INET, address.c_str(), bytes.data());
    query += "\xc0\x0c\0\1\0\1\0\0\0\0\0\4"s; // the question's name, A, IN, TTL 0, four bytes
    query.append(bytes.data(), bytes.size());
  }
  return query;
}

} // namespace

PrivateNames::PrivateNames()
    : mounts_before_(open("/proc/thread-self/ns/mnt", O_RDONLY | O_CLOEXEC)),
      network_before_(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)),
      folder_before_(open(".", O_RDONLY | O_CLOEXEC)), folder_(make_folder("names")) {
  require(unshare(CLONE_NEWNS | CLONE_NEWNET) == 0, "unshare");
  require(mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0, "make mounts private");
  run_as_root("ip link set lo up");
  cover("/etc/resolv.conf", "nameserver 127.0.0.1\n");
  set_hosts("");

  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(53);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socket_.reset(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  require(bind(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "bind");
  server_ = std::thread([this] { serve(); });
}

PrivateNames::~PrivateNames() {
  stopping_ = true;
  shutdown(socket_.get(), SHUT_RD); // wakes recvfrom()
  server_.join();
  // setns() refuses a thread that shares its root folder, as it may with one that has just ended.
  if (unshare(CLONE_FS) != 0 || setns(mounts_before_.get(), CLONE_NEWNS) != 0 ||
      setns(network_before_.get(), CLONE_NEWNET) != 0 || fchdir(folder_before_.get()) != 0)
    std::abort();
  remove_folder(folder_);
}

void PrivateNames::set_hosts(const std::string& text) {
  cover("/etc/hosts", "127.0.0.1 localhost\n" + text);
}

void PrivateNames::set_dns(std::vector<std::string> addresses) {
  const std::lock_guard lock(mutex_);
  addresses_ = std::move(addresses);
}

void PrivateNames::set_dns_error(const std::string& label, int code) {
  const std::lock_guard lock(mutex_);
  errors_[label] = code;
}

void PrivateNames::refuse_connects(const std::string& address) {
  filter_packets(address, "tcp flags == syn reject with tcp reset");
}

void PrivateNames::drop_connects(const std::string& address) {
  filter_packets(address, "tcp flags == syn drop");
}

void PrivateNames::drop_packets(const std::string& address) {
  filter_packets(address, "drop");
}

void PrivateNames::cover(const std::string& path, const std::string& text) {
  const std::string file = folder_ + "/" + std::to_string(++files_);
  write_file(file, text);
  require(chmod(file.c_str(), 0644) == 0, "chmod");
  require(mount(file.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) == 0, "bind mount");
}

void PrivateNames::serve() {
  while (!stopping_) {
    std::array<char, 512> query{};
    sockaddr_in client{};
    auto* from = reinterpret_cast<sockaddr*>(&client);
    socklen_t size = sizeof client;
    const ssize_t got = recvfrom(socket_.get(), query.data(), query.size(), 0, from, &size);
    if (got <= 0) continue;
    const std::lock_guard lock(mutex_);
    const std::string answer =
        dns_answer({query.data(), static_cast<std::size_t>(got)}, addresses_, errors_);
    sendto(socket_.get(), answer.data(), answer.size(), 0, from, size);
    ++queries_;
  }
}

} // namespace weir::test
