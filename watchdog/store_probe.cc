#include "watchdog/store_probe.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "common/base/address.h"

namespace weir::watchdog {

StoreProbe::StoreProbe(EventLoop& loop, std::vector<Endpoint> members, Milliseconds every)
    : loop_(loop), places_(std::move(members)), every_(every), resolver_(loop),
      members_(places_.size(), StoreMember::Silent), attempts_(places_.size()) {}

void StoreProbe::look() {
  const Monotonic now = monotonic_now();
  if (now - looked_ < every_) return;
  looked_before_ = std::exchange(looked_, now);
  for (std::size_t i = 0; i < places_.size(); ++i) connect(i);
}

void StoreProbe::forget() {
  std::fill(members_.begin(), members_.end(), StoreMember::Silent);
  for (auto& attempt : attempts_) attempt.reset();
}

// An attempt that is still under way has had no answer since the last look.
void StoreProbe::connect(std::size_t member, std::size_t refusals) {
  if (attempts_[member] != nullptr) conclude(member, *attempts_[member], ETIMEDOUT);
  attempts_[member].reset();
  const std::string address = resolver_.address(places_[member].host);
  if (address.empty()) return;
  const auto [found, result] =
      find_addresses(address.c_str(), places_[member].port, AI_NUMERICHOST | AI_NUMERICSERV);
  if (result != 0) return;
  auto attempt = std::make_unique<Attempt>();
  attempt->address = address;
  attempt->refusals = refusals;
  attempt->socket =
      UniqueFd(::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (attempt->socket.get() < 0) return resolver_.failed(places_[member].host, address);
  const int error =
      ::connect(attempt->socket.get(), found->ai_addr, found->ai_addrlen) == 0 ? 0 : errno;
  if (error != EINPROGRESS) return conclude(member, *attempt, error);
  attempt->answered.watch_write(loop_, attempt->socket.get(), [this, member] { took(member); });
  attempts_[member] = std::move(attempt);
}

void StoreProbe::took(std::size_t member) {
  int error = 0;
  socklen_t size = sizeof error;
  std::unique_ptr<Attempt> attempt = std::move(attempts_[member]);
  if (::getsockopt(attempt->socket.get(), SOL_SOCKET, SO_ERROR, &error, &size) == 0)
    conclude(member, *attempt, error);
  attempt->answered.disarm();
  loop_.destroy_later(std::move(attempt));
}

// A member is gone only if all its addresses refuse.
void StoreProbe::conclude(std::size_t member, const Attempt& attempt, int error) {
  const std::string& host = places_[member].host;
  if (error != 0) resolver_.failed(host, attempt.address);
  if (error == ECONNREFUSED && attempt.refusals + 1 < resolver_.addresses(host).size())
    return connect(member, attempt.refusals + 1);
  const StoreMember on_failure = error == ECONNREFUSED ? StoreMember::Gone : StoreMember::Silent;
  members_[member] = error == 0 ? StoreMember::There : on_failure;
}

} // namespace weir::watchdog
