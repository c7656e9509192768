// Clients that pgweir has refused at login, by cause. Any child adds, and any process reads.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/shmem/counters/shared_counters.h"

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

using FailedLogins = SharedCounters<LoginFailure, kLoginFailures>;

} // namespace weir::shmem
