#include "child/session/setup/client_signal.h"

#include "child/backend/service_client.h"
#include "common/wire/encode.h"

namespace weir::child {

ClientSignal::ClientSignal(const ClientContext& client, SignalRequest request)
    : client_(client), request_(request) {
  client_.services.host.locate_client(
      request.login_id,
      guard_.wrap([this](const std::optional<LocatedClient>& target) { on_located(target); }));
}

void ClientSignal::enter(Stage stage) {
  stage_ = stage;
  client_.services.waiters.wake_soon();
}

void ClientSignal::on_located(const std::optional<LocatedClient>& target) {
  if (!target || target->role_namespace != client_.login->servers->role_namespace())
    return enter(Stage::Ignored);
  target_ = *target;
  enter(Stage::Unchecked);
}

SetupQueryPtr ClientSignal::check_on(Backend& backend) {
  constexpr std::string_view kName = "pgweir_signal";
  guard_.cancel(); // a check outside the pool is no longer needed
  std::string messages;
  wire::encode_close(messages, 'S', kName); // an error may have left it
  encode_named_run(messages, kName, signal_permission_sql(request_.signal, target_.role));
  return setup_named(backend, std::move(messages), [this](InternalResult& result) {
    if (result.error) return SetupOutcome::Refuse;
    on_checked(result.rows);
    return SetupOutcome::Continue;
  });
}

void ClientSignal::check_outside_pool(const SessionState& state) {
  const BackendKey& key = client_.identity.key;
  const auto names_role = [](const auto& parameter) { return is_identity(parameter.first); };
  const bool may_have_other_role = state.has_set("role") ||
                                   state.has_set("session_authorization") || state.has_local() ||
                                   std::ranges::any_of(state.startup_parameters(), names_role) ||
                                   !key.is_default() || !client_.route().connect_query.empty();
  if (may_have_other_role || std::exchange(checked_outside_pool_, true)) return;
  client_.services.service_client.run({.login = key,
                                       .sql = signal_permission_sql(request_.signal, target_.role),
                                       .parameters = {},
                                       .use = ledger::ServiceUse::Lookup},
                                      guard_, [this](const Result<QueryRows>& rows) {
                                        if (rows) on_checked(*rows);
                                      });
}

void ClientSignal::on_checked(const decltype(InternalResult::rows)& rows) {
  const std::string verdict = rows.size() == 1 && !rows[0].empty() ? rows[0][0].value_or("") : "";
  denial_ = signal_denial(request_.signal, verdict);
  if (verdict != kSignalAllowed) return enter(denial_ ? Stage::Denied : Stage::Ignored);
  if (target_.key == client_.cancel_key) return enter(Stage::ToSelf);
  stage_ = Stage::Delivering;
  client_.services.host.signal_client(target_.key, request_.signal,
                                      guard_.wrap([this](bool delivered) {
                                        enter(delivered ? Stage::Delivered : Stage::Ignored);
                                      }));
}

} // namespace weir::child
