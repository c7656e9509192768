#include "child/login/defaults_refresh.h"

#include <algorithm>

namespace weir::child {

void DefaultsRefresh::start(LoginInfo& info, const ClientIdentity& client,
                            const std::optional<auth::Secret>& secret) {
  info.refresh_is_due = false;
  info.no_refresh_before = services_.runtime.loop().now() + LoginInfo::kRefreshPause;
  const auto is_same_pair = [&](const Job& job) {
    return !job.is_done && job.identity.key.target() == info.target;
  };
  if (client.is_replication() || std::ranges::any_of(jobs_, is_same_pair)) return;
  Job& job = jobs_.emplace_back(Job{client, nullptr});
  job.identity.key.fixed.clear();
  LoginResult authenticated;
  authenticated.secret = services_.credentials.for_server(info.target, secret);
  const auto done = [this, &job, entry = LoginInfoPtr(&info)](const Result<LoginResult>& result) {
    if (!result && result.error().sqlstate.starts_with("28")) {
      entry->no_refresh_before += kPauseAfterRefusal;
    } else if (result && !services_.logins.needs_refresh(*entry)) {
      entry->no_refresh_before = {};
    }
    job.login->abandon();
    job.is_done = true;
  };
  job.login = std::make_unique<LoginCompletion>(services_, job.identity, std::move(authenticated),
                                                done, LoginCompletion::Purpose::Refresh);
  job.login->start();
}

void DefaultsRefresh::sweep() {
  jobs_.remove_if([](const Job& job) { return job.is_done; });
}

void DefaultsRefresh::stop() {
  for (Job& job : jobs_) job.login->abandon();
  jobs_.clear();
}

} // namespace weir::child
