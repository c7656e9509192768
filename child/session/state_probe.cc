#include "child/session/state_probe.h"

#include "child/routing/catalog_lookup.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {

SetupQueryPtr StateProbe::next_query() {
  using Kind = SideEffectTracker::Probe::Kind;
  const SideEffectTracker::Probe probe = effects_.next_probe();
  if (probe.kind != Kind::Catalog) lookup_.reset();
  if (probe.kind == Kind::None) return nullptr;
  Backend& backend = *connections_.primary();
  if (probe.kind == Kind::Catalog) return look_up(backend, probe.names);
  std::vector<std::string> settings = state_.known_parameters();
  settings.insert(settings.end(), effects_.parameters().begin(), effects_.parameters().end());
  const std::string& user = client_.identity.key.user;
  std::string messages;
  if (probe.kind == Kind::PinsAndSettings || timeout_ != Limit::AsItIs) {
    messages = ask_findings(settings, user, timeout_);
  } else {
    messages = probe.kind == Kind::Pins ? ask_pins(user) : ask_temp_objects();
  }
  return setup_messages(backend, std::move(messages), [this, &backend](InternalResult& result) {
    const bool repeat = timeout_ == Limit::AsItIs && result.error &&
                        result.error->sqlstate == sqlstate::kQueryCanceled;
    timeout_ = repeat ? Limit::Lifted : Limit::AsItIs;
    if (!repeat) on_state(backend, result);
    return SetupOutcome::Release;
  });
}

// One round of the lookup that a service connection would otherwise do.
SetupQueryPtr StateProbe::look_up(Backend& backend, std::span<const lb::Missing> names) {
  if (lookup_ == nullptr) {
    lookup_ = std::make_unique<Lookup>(Lookup{{}, client_.catalog_epoch()});
    for (const lb::Missing& name : names) lookup_->graph.want(name);
    lookup_->graph.take_facts();
  }
  std::string messages;
  wire::encode_run(messages, lb::local_catalog_settings());
  wire::encode_run(messages, lb::unprepared_catalog_query(lookup_->graph.requests()));
  wire::encode_close(messages, 'S', "");
  wire::encode_sync(messages);
  return setup_messages(backend, std::move(messages), [this](InternalResult& result) {
    on_catalog(result);
    return SetupOutcome::Release;
  });
}

void StateProbe::on_catalog(const InternalResult& result) {
  auto objects =
      result.error ? std::nullopt : lb::parse_catalog_rows(result.rows, client_.policy());
  if (!objects) {
    client_.write_log(log::Level::Info, "cannot look up the code that the session has run: {}",
                      result.error ? result.error->one_line() : "unexpected rows");
    lookup_.reset();
    return effects_.on_lookup_failed();
  }
  lookup_->graph.add(std::move(*objects));
  client_.services.catalog_lookup.publish(client_.catalog(), lookup_->epoch,
                                          lookup_->graph.take_facts());
  if (!lookup_->graph.names().empty()) return;
  lookup_.reset();
  effects_.on_lookup_done();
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
