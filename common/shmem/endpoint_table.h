// What the children have found at the addresses that no health check can log in to. Any child reads
// and writes it, and none waits for another. Times are milliseconds of the monotonic clock. All
// zeros is a valid initial state.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "common/base/endpoint.h"
#include "common/shmem/published.h"

namespace weir::shmem {

class EndpointRow {
public:
  // After a connection to the recorded server was last seen, an older server is refused this long.
  static constexpr std::int64_t kInUseMs = 1000;

  // Without a server before the first record().
  ServerEndpoint endpoint() const;
  // A new connection has found this. It does not replace a server that supersedes it and that some
  // child is still connected to. Dropped while another child records.
  void record(ServerEndpoint found, Purpose purpose, std::int64_t now);
  // A connection to the recorded server is open.
  void note_in_use(std::int64_t now) { in_use_at_ = now; }
  // True for one caller when nothing has been recorded or claimed for `period`.
  bool claim_check(std::int64_t now, std::int64_t period);

private:
  friend class EndpointTable;
  struct State {
    std::uint64_t key = 0; // a state with another key is that of the row's previous address
    ServerEndpoint endpoint;
    SightingHistory history;
  };
  State state() const;

  std::atomic<std::uint64_t> key_{0};
  std::atomic<std::int64_t> wanted_at_{0};
  std::atomic<std::int64_t> checked_at_{0};
  std::atomic<std::int64_t> in_use_at_{0};
  std::atomic<std::int64_t> locked_at_{0}; // 0: no child is recording
  Published<State> state_;
};

class EndpointTable {
public:
  static constexpr std::size_t kRows = 16384;
  // A row that nobody has asked for during this time can be given to another address.
  static constexpr std::int64_t kIdleMs = 60'000;

  // `key` is a hash of the address and its user, and not 0. Null if there is no room. Do not keep
  // the result.
  EndpointRow* find(std::uint64_t key, std::int64_t now);

private:
  std::array<EndpointRow, kRows> rows_;
};

} // namespace weir::shmem
