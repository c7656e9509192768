// A connection keeps the synchronous_commit that its role and database had at its login. So a
// setting that does not wait for a standby counts until the connections of its time have ended.
// Times are the server's, in epoch microseconds. Pure.
#pragma once

#include <cstdint>
#include <string>

namespace weir::health {

struct LoginPeriod {
  std::int64_t from = 0;
  std::int64_t to = 0; // 0: there is no such period
};

class LazyCommits {
public:
  // For each check. `subject` has such a setting now, or is empty. `has_logins`: a connection from
  // period() is left. Returns the subject that still counts, or nothing.
  std::string update(std::string_view subject, std::int64_t now, bool has_logins) {
    constexpr std::int64_t kLoginTime = 1'000'000;
    if (!subject.empty()) {
      period_.to = 0;
      return subject_ = subject;
    }
    if (subject_.empty() || (period_.to != 0 && !has_logins)) {
      period_ = {now - kLoginTime, 0};
      subject_.clear();
      return {};
    }
    if (period_.to == 0) period_.to = now;
    return subject_ + ", in connections from before its reset";
  }
  // In which a setting that has been reset was in effect.
  LoginPeriod period() const { return period_; }

private:
  std::string subject_;
  LoginPeriod period_;
};

} // namespace weir::health
