// One lookup of a host name, driven by the event loop: in /etc/hosts first, then in DNS with
// c-ares.
//
// Each lookup reads /etc/hosts and /etc/resolv.conf again and caches nothing, so changes to those
// files take effect. /etc/nsswitch.conf does not apply.
#pragma once

#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/result.h"

struct ares_addrinfo;
struct ares_channeldata;

namespace weir {

using Addresses = std::vector<std::string>; // numeric IPv4 and IPv6 addresses

// The valid addresses that a file in the format of hosts(5) gives for `host`, in the file's order.
Addresses addresses_in_hosts_file(std::istream& file, const std::string& host);

// The absolute names that glibc tries for `host`, in order, by a file in the format of
// resolv.conf(5).
std::vector<std::string> search_names(std::istream& resolv_conf, const std::string& host);

class HostLookup {
public:
  // Receives at least one address, or an error.
  using Done = std::function<void(const Result<Addresses>&)>;

  // `done` is called once, from the loop, and must not destroy the lookup before the turn ends.
  // Destroying the lookup earlier cancels it.
  HostLookup(EventLoop& loop, const std::string& host, Done done, std::string resolv_conf = {});
  ~HostLookup();
  HostLookup(const HostLookup&) = delete;
  HostLookup& operator=(const HostLookup&) = delete;

private:
  struct Socket {
    FdEvent readable;
    FdEvent writable;
  };

  void start();
  void query(const std::string& name);
  bool query_next_name();
  void watch(int fd, bool read, bool write);
  void process(int readable, int writable);
  void arm_timer();
  static void on_answer(void* self, int status, int timeouts, ares_addrinfo* info) noexcept;

  EventLoop& loop_;
  std::string host_;
  std::string resolv_conf_;
  Done done_;
  int status_ = 0;                                  // of the last query, as c-ares reports it
  std::optional<std::vector<std::string>> untried_; // set after a name server has failed
  std::optional<Result<Addresses>> result_;
  std::map<int, std::unique_ptr<Socket>> sockets_;
  Timer timer_; // the next timeout of c-ares, or the delivery of result_
  ares_channeldata* channel_ = nullptr;
};

} // namespace weir
