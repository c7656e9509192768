#include "child/session/reads/read_verdict.h"

#include "child/state/server_timeouts.h"

namespace weir::child {

std::string_view ReadVerdict::objection(Reader reader) const {
  if (!tracking_.effects.idle() || tracking_.listen.active() ||
      core_.client.identity.is_replication())
    return "the session has state on a server, such as a temporary table or a lock";
  if (core_.transaction.status() == 'E' || core_.transaction.lost() ||
      !tracking_.writes.has_only_read())
    return "the transaction has written, taken a lock or failed";
  if (core_.state.leaves_out() || !core_.parsing.is_standard() || tracking_.writes.has_suspects())
    return "the session's settings are not all known";
  if (reader == Reader::Cached) return objection_to_cache();
  return needs_plan() ? "the session affects the route" : std::string_view();
}

// The statement might go elsewhere than in a new session.
bool ReadVerdict::needs_plan() const {
  const bool by_settings = !core_.client.services.runtime.lets_reads_through() ||
                           core_.client.overrides.config() != nullptr;
  return by_settings || !tracking_.effects.allows_plain_reads() || tracking_.writes.keeps_reads() ||
         !statements_.idle();
}

std::string_view ReadVerdict::objection_to_cache() const {
  const ClientContext& client = core_.client;
  if (client.has_chosen_strict() || routing_.causal.min_lsn() != 0)
    return "the session uses causal_reads = strict or pgweir.min_lsn";
  if (!core_.transaction.idle() && tracking_.effects.ran_excused_code())
    return "the transaction has called a function that pgweir has not analyzed";
  if (!routing_.router.takes_new_snapshot()) return "the transaction is not READ COMMITTED";
  if (routing_.split.is_unopened())
    return "the transaction may write, and has not begun on the primary";
  const auto is_outdated = [this](const Backend& held) { return has_outdated_defaults(held); };
  if (core_.parameters.is_invalidated() || client.is_rerouted() ||
      core_.connections.find(is_outdated) != nullptr)
    return "the session's settings are not all known";
  if (needs_server_activity()) return "the server has an idle timeout for the session's connection";
  if (client.servers->is_out_of_touch())
    return "this proxy has lost contact with the other members";
  return {};
}

// The server would end a connection that looks idle while its client is served from the cache.
bool ReadVerdict::needs_server_activity() const {
  if (core_.connections.empty()) return false;
  const ServerTimeouts limits = core_.server_timeouts();
  return (core_.transaction.node() >= 0 ? limits.idle_in_transaction : limits.idle_session)
             .count() > 0;
}

} // namespace weir::child
