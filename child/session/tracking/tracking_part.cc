#include "child/session/tracking/tracking_part.h"

#include "child/state/overruled_state.h"
#include "common/base/sqlstate.h"

namespace weir::child {

bool TrackingPart::verify() {
  effects.verify();
  writes.verify();
  return !effects.lost_state();
}

Step TrackingPart::await_lookups() const {
  constexpr std::chrono::seconds kPatience{1};
  const bool waits = effects.awaits_catalog() && !core_.has_waited(kPatience);
  return waits ? Step::park(ClientState::AwaitCatalog) : Step::Next;
}

Step TrackingPart::check(const Batch& batch, const RoutePlan& plan) {
  if (Step step = listen.applies() ? listen.before_send(batch, plan) : Step::Next;
      step != Step::Next)
    return step;
  if (core_.state.leaves_out() && core_.exchange.idle() && !core_.transaction.idle() &&
      goes_on_behind_end(statements_of(batch)))
    return Step::refuse(make_error(
        sqlstate::kFeatureNotSupported,
        "cannot restore the settings that the session had before this transaction",
        "The server rejects those settings. Send COMMIT or ROLLBACK as a separate request, without AND CHAIN."));
  if (auto error = effects.check_lost_settings(batch, plan);
      error && core_.transaction.status() != 'E')
    return core_.reject_after_replies(std::move(*error));
  return Step::Next;
}

void TrackingPart::on_end() {
  listen.stop();
  effects.publish();
  effects.forget_code();
}

bool TrackingPart::deliver_notifications() {
  if (listen.active() && core_.between_transactions()) listen.deliver();
  return listen.active() && listen.take_release();
}

std::optional<Error> TrackingPart::fatal_error() const {
  if (effects.lost_state())
    return make_fatal(
        sqlstate::kAdminShutdown, "the connection to the server was lost",
        "A trigger or view may have changed the session state on that connection, so the session cannot continue.");
  if (listen.active() && listen.overflowed())
    return make_fatal(
        sqlstate::kProgramLimitExceeded, "too many notifications are queued for this client",
        "The queue exceeded shared_listen_buffer while the client was not reading or was in a transaction.");
  if (listen.active() && listen.loss() && core_.between_transactions()) return listen.loss();
  if (listen.is_stranded() && core_.between_transactions())
    return make_fatal(sqlstate::kAdminShutdown, "database configuration changed",
                      "The database has another server now, on which the session does not listen.");
  return std::nullopt;
}

} // namespace weir::child
