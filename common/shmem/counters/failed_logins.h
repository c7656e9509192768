// Clients that pgweir has refused at login, by cause. Any child adds, and any process reads.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace weir::shmem {

enum class LoginFailure : std::uint8_t {
  Authentication, // wrong or missing credentials, or a rule that rejects the client
  Database,       // it does not exist, or is disabled
  Limit,
  Tls,
  Timeout,
  Unavailable, // no server could check the login
  Other,
};
inline constexpr std::size_t kLoginFailures = static_cast<std::size_t>(LoginFailure::Other) + 1;

class FailedLogins {
public:
  void add(LoginFailure cause) {
    counts_[static_cast<std::size_t>(cause)].fetch_add(1, std::memory_order_relaxed);
  }
  std::uint64_t count(LoginFailure cause) const {
    return counts_[static_cast<std::size_t>(cause)].load(std::memory_order_relaxed);
  }

private:
  std::array<std::atomic<std::uint64_t>, kLoginFailures> counts_{};
};

} // namespace weir::shmem
