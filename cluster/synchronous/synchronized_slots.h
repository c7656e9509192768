// manage_synchronized_standby_slots: lets that setting of the primary follow the synchronous list.
// Logical consumers then stay behind every standby that a failover asks, and wait for no other.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/synchronous/synchronous_choice.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

using SenderPids = std::vector<std::uint64_t>;

// No value if a listed standby is not connected: commits wait for it, and so must consumers. Pure.
std::optional<SenderPids> senders_of(const StandbyNames& listed, const PrimaryReport& report);

class SynchronizedSlots {
public:
  // `done` gets the error if the connection is lost.
  using Done = std::function<void(const Status&)>;

  bool is_due(const SenderPids& senders, Monotonic now) const {
    return senders != senders_ || now >= compare_at_;
  }
  // Sets the parameter to the slots of `senders`. Does nothing before PostgreSQL 17.
  void follow(ServerQuery& primary, const SenderPids& senders, const Done& done);
  // For the operator. Empty if the last call has succeeded.
  const std::string& problem() const { return problem_; }

private:
  void finish(const Status& outcome, const Done& done);

  SenderPids senders_;
  Monotonic compare_at_{};
  std::string problem_;
};

} // namespace weir::cluster
