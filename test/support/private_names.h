// Host names that a test controls.
//
// While a PrivateNames lives, this thread and all that it starts have their own network with only a
// loopback interface, their own /etc/hosts, and a mock name server as the only one. Create it
// before any server or thread of the test. It needs root: skip the test unless Network::why_not()
// is empty.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/base/unique_fd.h"

namespace weir::test {

class PrivateNames {
public:
  PrivateNames();
  ~PrivateNames();
  PrivateNames(const PrivateNames&) = delete;
  PrivateNames& operator=(const PrivateNames&) = delete;
  PrivateNames(PrivateNames&&) = delete;
  PrivateNames& operator=(PrivateNames&&) = delete;

  // Replaces the hosts file atomically.
  void set_hosts(const std::string& text);
  // The name server gives these IPv4 addresses for every name. With none it answers SERVFAIL.
  void set_dns(std::vector<std::string> addresses);
  // Names that contain this label get the response code instead: 2 is SERVFAIL, 3 is NXDOMAIN.
  void set_dns_error(const std::string& label, int code);
  int dns_queries() const { return queries_; }
  // New TCP connections to this IPv4 address are refused, or get no answer. Open ones go on.
  static void refuse_connects(const std::string& address);
  static void drop_connects(const std::string& address);
  // Open ones get no answer either.
  static void drop_packets(const std::string& address);

private:
  void cover(const std::string& path, const std::string& text);
  void serve();

  UniqueFd mounts_before_;
  UniqueFd network_before_;
  UniqueFd folder_before_;
  std::string folder_;
  int files_ = 0;
  UniqueFd socket_;
  std::mutex mutex_;
  std::vector<std::string> addresses_;
  std::map<std::string, int> errors_;
  std::atomic<int> queries_ = 0;
  std::atomic<bool> stopping_ = false;
  std::thread server_;
};

} // namespace weir::test
