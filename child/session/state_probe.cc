#include "child/session/state_probe.h"

#include "child/routing/reached_code.h"
#include "common/base/sqlstate.h"

namespace weir::child {

SetupQueryPtr StateProbe::next_query() {
  using Kind = SideEffectTracker::Probe::Kind;
  const SideEffectTracker::Probe probe = effects_.next_probe();
  if (probe.kind == Kind::None) return nullptr;
  Backend& backend = *connections_.primary();
  if (probe.kind == Kind::Definitions) return read_definitions(backend);
  std::vector<std::string> settings = state_.known_parameters();
  settings.insert(settings.end(), probe.parameters.begin(), probe.parameters.end());
  return setup_messages(backend, ask_findings(settings, client_.identity.key.user, timeout_),
                        [this, &backend](InternalResult& result) {
                          const bool repeat = timeout_ == Limit::AsItIs && result.error &&
                                              result.error->sqlstate == sqlstate::kQueryCanceled;
                          timeout_ = repeat ? Limit::Lifted : Limit::AsItIs;
                          if (!repeat) on_state(backend, result);
                          return SetupOutcome::Release;
                        });
}

SetupQueryPtr StateProbe::read_definitions(Backend& backend) {
  const std::string names = effects_.code().names();
  return setup_messages(
      backend, ask_reached_code(names),
      [this, &backend, names, epoch = client_.catalog_epoch()](InternalResult& result) {
        std::optional<CodeTraces> traces =
            result.error ? std::nullopt : traces_of_reached(result.rows);
        if (!traces) {
          client_.write_log(log::Level::Info, "node {} does not tell which code has run: {}",
                            backend.node(),
                            result.error ? result.error->one_line() : "unexpected rows");
          traces.emplace().unclear_names = true;
        }
        if (!result.error && client_.catalog_epoch() == epoch) {
          ReachedCode& cache = client_.services.reached_code;
          if (!traces->may_tell_statements())
            cache.learn_silent(client_.identity.key.database, effects_.code().words());
          cache.learn(client_.identity.key.database, names, *traces);
        }
        effects_.on_definitions(std::move(*traces));
        return SetupOutcome::Release;
      });
}

void StateProbe::on_state(Backend& backend, const InternalResult& result) {
  const std::optional<Findings> findings =
      result.error ? std::nullopt : parse_findings(result.rows);
  if (!findings) {
    client_.write_log(log::Level::Info, "node {} does not tell what the session has there: {}",
                      backend.node(), result.error ? result.error->one_line() : "unexpected rows");
    return effects_.on_findings(nullptr);
  }
  // What a SECURITY DEFINER function set with its owner's rights cannot be replayed.
  const auto set_by_code = [this](const std::string& name) {
    return !state_.has_set(name) && !state_.literal(name);
  };
  if (effects_.pins().has(Pin::Code) && std::ranges::any_of(findings->privileged, set_by_code))
    return effects_.on_findings(nullptr);
  backend.applied = state_.adopt(findings->parameters, parameters_.value("client_encoding"));
  statements_.on_probed(backend, findings->prepared);
  effects_.on_findings(&*findings);
}

} // namespace weir::child
