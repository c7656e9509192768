// Finds out whether one node's address leads to several servers at the same time, as a TCP load
// balancer does. Pure; times are milliseconds of the monotonic clock.
//
// The proof is that the persistent check connection finds one server both before and after another
// connection has found a different one. A restart cannot produce that order.
#pragma once

#include <cstdint>

#include "common/base/server_identity.h"

namespace weir::health {

class ServerTracker {
public:
  // The finding lasts this long after its latest proof.
  static constexpr std::int64_t kMemory = 300'000;

  // The persistent connection has answered.
  void checked(ServerId server, std::int64_t asked_at, std::int64_t answered_at) {
    if (server != server_) {
      server_ = server;
      server_since_ = answered_at;
      other_seen_at_ = 0;
    } else if (other_seen_at_ != 0 && asked_at > other_seen_at_) {
      several_until_ = asked_at + kMemory;
      other_seen_at_ = 0;
    }
  }
  // Any other connection has answered, at `now` or earlier.
  void sighted(ServerId server, std::int64_t asked_at, std::int64_t now) {
    const bool differs = server != 0 && server_ != 0 && server != server_;
    if (differs && asked_at > server_since_ && other_seen_at_ == 0) other_seen_at_ = now;
  }
  bool has_several(std::int64_t now) const { return now < several_until_; }

private:
  ServerId server_ = 0;
  std::int64_t server_since_ = 0;
  std::int64_t other_seen_at_ = 0; // 0: no sighting awaits its proof
  std::int64_t several_until_ = 0;
};

} // namespace weir::health
