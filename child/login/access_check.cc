#include "child/login/access_check.h"

#include <algorithm>
#include <utility>

#include "child/login/auth_policy.h"
#include "common/base/sqlstate.h"

namespace weir::child {

AccessCheck::AccessCheck(const LoginServices& services, BackendKey key,
                         std::optional<auth::Secret> secret, Done done, Fallback fallback)
    : services_(services), key_(std::move(key)), secret_(std::move(secret)), fallback_(fallback),
      id_(services.access.id(key_, secret_)),
      began_(std::chrono::floor<std::chrono::microseconds>(services.runtime.loop().now())),
      done_(std::move(done)) {
  poll();
}

void AccessCheck::poll() {
  const int node = deciding_node(services_, key_);
  const bool is_down = node >= 0 &&
                       services_.backends.connector().is_failing({key_.target(), node}) &&
                       !pool_lives(node);
  // A client with a list of hosts tries the next one only if its login fails.
  const bool refuses_all =
      is_down && services_.backends.connector().gives_up({key_.target(), node});
  if (const auto verdict = services_.access.find(id_, began_); verdict && !refuses_all)
    return finish(*verdict);
  const bool takes_waiver = fallback_ == Fallback::LivePool || (secret_ && secret_->is_token());
  if (takes_waiver && services_.access.is_waived(id_) && pool_lives(node))
    return finish(AccessVerdict{.accepted = true, .began = began_, .waived = true});
  const auto waited = services_.runtime.loop().now() - began_;
  poll_.arm(std::clamp<Monotonic::duration>(waited / 4, Milliseconds(2), Milliseconds(100)));
  if (std::exchange(node_, node) != node) {
    probe_.reset();
    pooled_.reset();
  }
  // The pool waits for a node, and paces the attempts during an outage.
  if (node < 0 || is_down) return ask_pool();
  if (probe_ != nullptr && probe_->state() == LoginProbe::State::Refused) return on_refused();
  if (pooled_ != nullptr && !unanswered_since_ && pool_lives(node)) pooled_.reset();
  if (pooled_ != nullptr) return;
  if (probe_ == nullptr || probe_->is_spent()) {
    probe_ = services_.probes.join(services_, key_, secret_, node);
    started_probe_ = probe_->notify_first(guard_.wrap([this] { poll(); }));
  }
  if (probe_->is_overdue()) on_overdue();
}

bool AccessCheck::pool_lives(int node) const {
  return node >= 0 && key_.is_default() &&
         services_.backend_rows.has_connection(key_, node, BackendRows::Among::AllChildren);
}

void AccessCheck::on_refused() {
  const LoginFailure& failure = probe_->failure();
  const bool may_waive = failure.kind == LoginFailure::Kind::NoToken ||
                         (failure.is_wrong_password() && fallback_ == Fallback::LivePool);
  if (may_waive && pool_lives(probe_->node())) {
    services_.access.waive(id_, began_);
    return finish(AccessVerdict{.accepted = true, .began = began_, .waived = true});
  }
  if (!key_.replication.empty() && services_.runtime.pgbouncer_errors())
    return finish(
        fail(make_fatal(sqlstate::kInvalidAuthorization, "login failed", failure.error.message)));
  finish(fail(failure.error));
}

void AccessCheck::on_overdue() {
  // A server that was quick last time may only be delaying a refusal, as with auth_delay.
  constexpr Milliseconds kRefusalPatience{3000};
  const bool uses_pool = key_.replication.empty() && !key_.on_nodes;
  if (const auto last = services_.access.find_expired(id_);
      last && uses_pool &&
      services_.backend_rows.has_connection(key_, -1, BackendRows::Among::AllChildren)) {
    const bool may_be_refused = last->accepted && !last->was_slow && secret_.has_value();
    if (!may_be_refused || probe_->is_overdue(kRefusalPatience)) finish(*last);
    return;
  }
  if (!pool_lives(probe_->node())) {
    // A second try with a wrong password would bring the account's lockout closer.
    const bool is_unchecked = secret_ && secret_->kind() == auth::Secret::Kind::Plain &&
                              fallback_ == Fallback::None &&
                              secret_ != services_.credentials.find(key_.user);
    const bool fills_pool = started_probe_ && uses_pool && !is_unchecked &&
                            probe_->state() == LoginProbe::State::Running;
    if (probe_->has_ended() || fills_pool) ask_pool();
    return;
  }
  if (!probe_->has_ended()) return;
  const Monotonic now = services_.runtime.loop().now();
  if (!unanswered_since_) unanswered_since_ = now;
  // pgweir's own idle connections may be what fills the server, and no client could ever log in.
  constexpr std::chrono::seconds kLastResort{2};
  const bool stays_full = probe_->failure().kind == LoginFailure::Kind::Saturated &&
                          now - *unanswered_since_ >= kLastResort;
  if (stays_full && started_probe_ && services_.access.was_answered(id_)) return ask_pool();
  if (now - *unanswered_since_ >= services_.runtime.login_wait())
    finish(fail(probe_->failure().error));
}

void AccessCheck::ask_pool() {
  if (pooled_ != nullptr) return;
  auto done = [this](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    if (backend == nullptr) {
      if (failure.kind != LoginFailure::Kind::NeedPassword) return finish(fail(failure.error));
      return finish(AccessVerdict{false, failure.method, began_});
    }
    pooled_.reset();
    const auto verdict = services_.access.record(key_, secret_, *backend, nullptr);
    const bool decides = backend->node() == deciding_node(services_, key_);
    services_.backends.give_back(std::move(backend));
    if (verdict) return finish(*verdict);
    if (decides) finish(fail(login_needs_primary()));
  };
  pooled_ = std::make_unique<PoolRequest>(services_, key_, secret_, true, done, /*evictions=*/1);
  pooled_->start();
}

void AccessCheck::finish(Result<AccessVerdict> result) {
  guard_.cancel();
  pooled_.reset();
  probe_.reset();
  poll_.disarm();
  services_.runtime.loop().defer(
      guard_.wrap([done = done_, result = std::move(result)] { done(result); }));
}

std::unique_ptr<AccessCheck> start_deferred_check(const LoginServices& services,
                                                  const ClientIdentity& client,
                                                  const std::optional<auth::Secret>& secret,
                                                  std::function<void(const Status&)> done) {
  auto checked = [&credentials = services.credentials, target = client.key.target(),
                  user = client.user, secret,
                  done = std::move(done)](const Result<AccessVerdict>& verdict) {
    if (!verdict) return done(fail(verdict.error()));
    if (!verdict->accepted) return done(fail(no_password_for_server(user)));
    if (secret && verdict->method != auth::AskedMethod::Trust)
      credentials.accepted(target, *secret, verdict->began);
    done({});
  };
  return std::make_unique<AccessCheck>(services, client.key, secret, std::move(checked));
}

} // namespace weir::child
