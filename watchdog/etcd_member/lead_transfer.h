// Moves etcd's own leadership from the member on this machine to another member.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/etcd/etcd_answers.h"
#include "common/etcd/http_client.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

class LeadTransfer {
public:
  static constexpr Milliseconds kLimit{1000};

  // `http` must not deliver answers after this object is destroyed.
  explicit LeadTransfer(HttpClient& http) : http_(http) {}

  // `members` are the client endpoints, this machine's first. If that member leads, the first other
  // one that confirms it becomes the leader.
  //
  // Calls `done` within kLimit whatever the result, but never before this returns. An attempt that
  // is still running is abandoned without a call of its `done`.
  void start(std::vector<Endpoint> members, std::function<void()> done);
  bool running() const { return done_ != nullptr; }

private:
  using Step = void (LeadTransfer::*)(const EtcdAnswer&);

  void request(const Endpoint& member, std::string path, std::string body, Step on_success);
  void query_others(const EtcdAnswer& own);
  void transfer_to(const EtcdAnswer& other);
  void drop_requests();

  HttpClient& http_;
  std::vector<Endpoint> members_;
  std::function<void()> done_;
  Monotonic deadline_{};
  std::uint64_t own_id_ = 0;
  std::uint64_t round_ = 0; // answers to the requests of earlier rounds are ignored
  int open_requests_ = 0;
};

} // namespace weir::watchdog
