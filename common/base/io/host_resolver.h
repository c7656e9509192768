// A cache of host names and their numeric addresses. No call waits for a name server: a call starts
// a lookup when one is due and returns the last answer. A failed lookup keeps the last answer.
//
// A numeric address or a socket directory resolves to itself, and "localhost" to 127.0.0.1 and ::1.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/io/host_lookup.h"

namespace weir {

class HostResolver {
public:
  // `on_change` is called from the loop when a name has gained or lost an address.
  explicit HostResolver(EventLoop& loop, std::function<void()> on_change = {});

  // The age at which an answer is looked up again; at least a second is used.
  void set_max_ttl(std::chrono::seconds ttl) { max_ttl_ = ttl; }
  void set_resolv_conf(std::string path) { resolv_conf_ = std::move(path); }

  // All addresses in the order to try them; empty before the first answer. Valid until the next
  // turn of the loop or call of failed().
  const Addresses& addresses(const std::string& host);
  // The first of addresses(), or empty. It stays the same until it fails or the name loses it.
  std::string address(const std::string& host);
  // Starts a lookup as address() does. True while it runs and there is no earlier address.
  bool pending(const std::string& host);
  // Like pending(), but also true while an expired answer is replaced, unless lookups are failing.
  bool refreshing(const std::string& host);
  // Reports a failed connect: `address` goes to the end of the list. The name may have moved, so
  // it is also looked up again, at most once a second.
  void failed(const std::string& host, const std::string& address);

  struct Cached {
    std::string host;
    std::chrono::seconds ttl; // what is left of it
    Addresses addresses;
  };
  // The names that have needed a lookup.
  std::vector<Cached> cached() const;

private:
  struct Entry {
    Addresses addresses;
    std::unique_ptr<HostLookup> lookup; // null unless one is running
    Monotonic started{};                // of the last lookup
    bool fixed = false;                 // needs no lookup
    bool urgent = true;                 // the next lookup does not wait for max_ttl_
    bool failing = false;               // the last lookup failed, and that was logged
    bool lacked_family = false;         // see lacks_family()
  };

  Entry& entry_of(const std::string& host);
  void answered(const std::string& host, const Result<Addresses>& found);

  EventLoop& loop_;
  std::function<void()> on_change_;
  std::chrono::seconds max_ttl_{15};
  std::string resolv_conf_;
  std::map<std::string, Entry> entries_;
};

// The addresses of `found` without duplicates: first those in `known`, in the order they have
// there.
Addresses in_known_order(const Addresses& known, const Addresses& found);

// Whether `known` has IPv4 addresses and `found` has none, or likewise for IPv6. A lookup sends one
// query for each family and succeeds if either does, so such an answer may be incomplete.
bool lacks_family(const Addresses& known, const Addresses& found);

} // namespace weir
