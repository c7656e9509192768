// Tracks a standby that refuses the logins of one pool, for example because of pg_hba.conf or a
// role that it has not replayed yet. Reads avoid the standby until a login succeeds. No I/O.
#pragma once

#include <algorithm>
#include <optional>

#include "common/auth/verifier.h"
#include "common/base/clock.h"

namespace weir::child {

class RefusalBackoff {
public:
  // Records a failed login. Failures during one pause count as one. Returns true for a failed
  // retry.
  bool on_failure(Monotonic now, const std::optional<auth::Secret>& secret) {
    if (secret) secret_ = secret;
    if (now < retry_at_) return false;
    pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
    retry_at_ = now + pause_;
    blocks_reads_ = true;
    return pause_ > kFirstPause;
  }
  bool blocks_reads() const { return blocks_reads_; }
  bool retry_is_due(Monotonic now) const { return blocks_reads_ && now >= retry_at_; }
  // For the retry. Without one, only a client can retry: call let_clients_retry().
  const std::optional<auth::Secret>& secret() const { return secret_; }
  void forget_secret() { secret_.reset(); }
  void let_clients_retry() { blocks_reads_ = false; }

  bool logged() const { return logged_; }
  void set_logged() { logged_ = true; }

  // The server's reason for the last failure. Empty unless it has refused the user or database.
  void set_error(std::string error) { error_ = std::move(error); }
  // That reason, if a recent retry has failed too. The first failure may come from replication lag.
  std::string_view lasting_error(Monotonic now) const {
    const bool lasts = pause_ > kFirstPause && now < retry_at_ + kLongestPause;
    return lasts ? std::string_view(error_) : std::string_view();
  }

private:
  static constexpr Milliseconds kFirstPause{5000};
  static constexpr Milliseconds kLongestPause{20000};

  Monotonic retry_at_{};
  Milliseconds pause_{};
  std::optional<auth::Secret> secret_;
  std::string error_;
  bool blocks_reads_ = false;
  bool logged_ = false;
};

} // namespace weir::child
