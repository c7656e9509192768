#include "child/session/recovery/termination_check.h"

#include "common/base/sqlstate.h"

namespace weir::child {

std::shared_ptr<const TerminationCheck> TerminationCheck::join(const ClientContext& client,
                                                               const Backend& lost) {
  auto& checks = client.services.termination_checks;
  std::erase_if(checks, [](const auto& one) { return one.expired(); });
  for (const auto& one : checks) {
    auto check = one.lock();
    const bool is_same_server = check->node_ == lost.node() && check->server_ == lost.server_id;
    if (is_same_server && check->cause_ == Cause::Unknown) return check;
  }
  auto check = std::make_shared<TerminationCheck>(client, lost);
  checks.emplace_back(check);
  return check;
}

TerminationCheck::TerminationCheck(const ClientContext& client, const Backend& lost)
    : waiters_(client.services.waiters), node_(lost.node()), server_(lost.server_id),
      probe_(std::make_unique<UnpooledConnection>(
          client.services, node_, BackendKey{lost.key().database, lost.key().user, {}, {}},
          client.services.credentials.for_server(lost.key().target(), client.secret), std::nullopt,
          [this](const LoginFailure* failure) { on_login(failure); })) {}

void TerminationCheck::on_login(const LoginFailure* failure) {
  if (failure != nullptr)
    return conclude(failure->is_outage() ? Cause::Shutdown : Cause::Administrator);
  if (server_ == 0) return conclude(Cause::Administrator);
  // The server may have restarted already, or a load balancer may have chosen another one.
  probe_->query(kIdentityQuery, {}, [this](const InternalResult& result) {
    const bool has_identity = !result.rows.empty() && result.rows.back().size() == 2;
    const bool is_same =
        has_identity && parse_server_id(result.rows.back()[1].value_or("")) == server_;
    conclude(is_same ? Cause::Administrator : Cause::Shutdown);
  });
}

void TerminationCheck::conclude(Cause cause) {
  cause_ = cause;
  probe_.reset();
  waiters_.wake_soon();
}

Error TerminationCheck::error() const {
  return make_fatal(sqlstate::kConnectionFailure, "statement was terminated by an administrator",
                    fmt::format("Its server process on node {} was terminated, and the server is "
                                "still running. The statement was not run again.",
                                node_));
}

} // namespace weir::child
