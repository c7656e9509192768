#include "common/base/io/host_resolver.h"

#include <algorithm>
#include <utility>

#include "common/base/address.h"
#include "common/base/log.h"

namespace weir {
namespace {

constexpr std::chrono::seconds kBetweenLookups{1};

// Empty if HOST needs a lookup.
Addresses fixed_addresses(const std::string& host) {
  if (host.empty() || host.front() == '/' || host.front() == '@' || is_ip_literal(host))
    return {host};
  if (host == "localhost") return {"127.0.0.1", "::1"};
  return {};
}

bool has_address(const Addresses& addresses, const std::string& address) {
  return std::ranges::find(addresses, address) != addresses.end();
}

bool has_family(const Addresses& addresses, bool ipv6) {
  return std::ranges::any_of(addresses, [ipv6](const std::string& address) {
    return (address.find(':') != std::string::npos) == ipv6;
  });
}

} // namespace

Addresses in_known_order(const Addresses& known, const Addresses& found) {
  Addresses ordered;
  for (const Addresses* source : {&known, &found}) {
    for (const std::string& address : *source) {
      if (has_address(found, address) && !has_address(ordered, address)) ordered.push_back(address);
    }
  }
  return ordered;
}

bool lacks_family(const Addresses& known, const Addresses& found) {
  return (has_family(known, false) && !has_family(found, false)) ||
         (has_family(known, true) && !has_family(found, true));
}

HostResolver::HostResolver(EventLoop& loop, std::function<void()> on_change)
    : loop_(loop), on_change_(std::move(on_change)) {}

const Addresses& HostResolver::addresses(const std::string& host) {
  return entry_of(host).addresses;
}

std::string HostResolver::address(const std::string& host) {
  const Addresses& all = addresses(host);
  return all.empty() ? std::string() : all.front();
}

bool HostResolver::pending(const std::string& host) {
  const Entry& entry = entry_of(host);
  return entry.addresses.empty() && entry.lookup != nullptr;
}

bool HostResolver::refreshing(const std::string& host) {
  const Entry& entry = entry_of(host);
  return entry.lookup != nullptr && (entry.addresses.empty() || !entry.failing);
}

void HostResolver::failed(const std::string& host, const std::string& address) {
  entry_of(host).urgent = true;
  Addresses& all = entry_of(host).addresses; // starts the lookup
  if (const auto at = std::ranges::find(all, address); at != all.end())
    std::rotate(at, at + 1, all.end());
}

std::vector<HostResolver::Cached> HostResolver::cached() const {
  std::vector<Cached> names;
  for (const auto& [host, entry] : entries_) {
    const auto age = std::chrono::floor<std::chrono::seconds>(monotonic_now() - entry.started);
    if (!entry.fixed) names.push_back({host, max_ttl_ - std::min(age, max_ttl_), entry.addresses});
  }
  return names;
}

HostResolver::Entry& HostResolver::entry_of(const std::string& host) {
  const auto [at, added] = entries_.try_emplace(host);
  Entry& entry = at->second;
  if (added) {
    entry.addresses = fixed_addresses(host);
    entry.fixed = !entry.addresses.empty();
  }
  if (entry.fixed || entry.lookup != nullptr) return entry;
  const Monotonic now = monotonic_now();
  const auto ttl = entry.urgent ? kBetweenLookups : std::max(max_ttl_, kBetweenLookups);
  if (!added && now - entry.started < ttl) return entry;
  entry.started = now;
  entry.urgent = false;
  entry.lookup = std::make_unique<HostLookup>(
      loop_, host, [this, host](const Result<Addresses>& found) { answered(host, found); },
      resolv_conf_);
  return entry;
}

void HostResolver::answered(const std::string& host, const Result<Addresses>& found) {
  Entry& entry = entries_.at(host);
  loop_.destroy_later(std::move(entry.lookup));
  const bool was_failing = std::exchange(entry.failing, !found);
  if (!found) {
    entry.urgent = true;
    if (!was_failing)
      log::warning("could not resolve host name \"{}\": {}{}", host, found.error().message,
                   entry.addresses.empty() ? "" : "; its last addresses stay in use");
    return;
  }
  if (was_failing) log::warning("host name \"{}\" resolves again", host);
  // Only the second such answer in a row is accepted.
  entry.lacked_family = !entry.lacked_family && lacks_family(entry.addresses, *found);
  if (entry.lacked_family) {
    entry.urgent = true;
    return;
  }
  Addresses next = in_known_order(entry.addresses, *found);
  if (next == entry.addresses) return;
  entry.addresses = std::move(next);
  if (on_change_) on_change_();
}

} // namespace weir
