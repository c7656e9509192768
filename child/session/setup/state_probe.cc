#include "child/session/setup/state_probe.h"

#include "analysis/catalog/object_version.h"
#include "child/pool/leases.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/unknown_code.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {

SetupQueryPtr StateProbe::before_release(Waiter& session) {
  constexpr Milliseconds kPoll{50};
  constexpr Milliseconds kContendedPoll{3};
  SetupQueryPtr query = next_query();
  if (query != nullptr || !effects_.has_timed_pin() || core_.connections.primary() == nullptr)
    return query;
  const Backend& primary = *core_.connections.primary();
  Leases& leases = client_.services.backends.leases();
  const bool operator_wants_it = leases.is_evicted(primary) || primary.home->paused;
  if (operator_wants_it ||
      (effects_.sequences().read_is_overdue() && leases.wanted_since(primary) != 0))
    effects_.stop_awaiting_read();
  const bool delays_pause = primary.home->paused && client_.config().uncertain_pin_timeout > 0;
  if (effects_.has_uncertain_pin() && (delays_pause || leases.is_wanted(primary) ||
                                       effects_.probes().hold().should_return_to_standbys())) {
    effects_.give_way();
    return next_query();
  }
  client_.services.waiters.wait(session);
  client_.services.waiters.wake_within(leases.is_contended(primary) ? kContendedPoll : kPoll);
  return nullptr;
}

SetupQueryPtr StateProbe::next_query() {
  const SideEffectTracker::Probe probe = effects_.next_probe();
  if (probe.kind != ProbeKind::Catalog) lookup_.reset();
  if (probe.kind == ProbeKind::None) return nullptr;
  Backend& backend = *core_.connections.primary();
  if (probe.kind == ProbeKind::Catalog) return look_up(backend, probe.names);
  std::vector<std::string> settings = core_.state.known_parameters();
  std::ranges::move(effects_.probes().parameters(), std::back_inserter(settings));
  if (probe.kind == ProbeKind::Everything) {
    const auto& known = client_.services.unknown_code.setting_names(client_.catalog());
    const bool is_current =
        known.epoch == client_.catalog_epoch() && client_.now() < known.expires_at;
    if (!std::exchange(has_read_names_, false) && !is_current) return read_setting_names(backend);
    settings.insert(settings.end(), known.names.begin(), known.names.end());
  }
  for (const auto& [name, value] : backend.baseline.values) settings.push_back(name);
  std::ranges::sort(settings);
  settings.erase(std::unique(settings.begin(), settings.end()), settings.end());
  const std::string& user = client_.identity.key.user;
  std::string messages;
  if (probe.kind >= ProbeKind::PinsAndSettings || timeout_ != Limit::AsItIs) {
    messages = ask_findings(settings, user, timeout_);
  } else {
    messages = probe.kind == ProbeKind::Pins ? ask_pins(user) : ask_temp_objects();
  }
  return setup_messages(backend, std::move(messages), [this, &backend](InternalResult& result) {
    const bool repeat = timeout_ == Limit::AsItIs && result.error &&
                        result.error->sqlstate == sqlstate::kQueryCanceled;
    timeout_ = repeat ? Limit::Lifted : Limit::AsItIs;
    if (!repeat) on_state(backend, result);
    return SetupOutcome::Release;
  });
}

// Outside DDL can add names, so the result is kept only long enough to bound the cost of the scans.
SetupQueryPtr StateProbe::read_setting_names(Backend& backend) {
  static constexpr int kLifetimeInScans = 50;
  const auto answered = [this, epoch = client_.catalog_epoch(),
                         sent_at = client_.now()](InternalResult& result) {
    auto& known = client_.services.unknown_code.setting_names(client_.catalog());
    has_read_names_ = true;
    if (result.error) {
      log_failure("cannot find the parameters that the database's code reads", result);
    } else {
      known = {lb::parse_setting_names(result.rows), epoch,
               sent_at + (kLifetimeInScans * (client_.now() - sent_at))};
    }
    return SetupOutcome::Release;
  };
  return setup_messages(backend, ask_setting_names(), answered);
}

// One round of the lookup that a service connection would otherwise do.
SetupQueryPtr StateProbe::look_up(Backend& backend, std::span<const lb::Missing> names) {
  if (lookup_ == nullptr) {
    lookup_ = std::make_unique<Lookup>(Lookup{{}, client_.services.resolver.catalog().epoch()});
    for (const lb::Missing& name : names) lookup_->graph.want(name);
    lookup_->graph.take_facts();
  }
  std::string messages;
  wire::encode_run(messages, lb::local_catalog_settings());
  wire::encode_run(messages, lb::version_query(lookup_->graph.requests()));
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
  const auto versions = lb::parse_versions(result.rows, lookup_->graph.requests().size());
  if (!objects || !versions) {
    ++client_.shared_status().lookup_failures;
    // A timeout or a cancel request concerns only this session.
    if (result.error && result.error->sqlstate != sqlstate::kQueryCanceled)
      client_.services.unknown_code.on_lookup_failed(client_.catalog(), client_.now());
    log_failure("cannot look up the code that the session has run, so its connection is probed and "
                "reset after each transaction",
                result);
    lookup_.reset();
    return effects_.on_lookup_failed();
  }
  lookup_->graph.add(std::move(*objects), *versions);
  client_.services.catalog_lookup.publish(client_.catalog(), lookup_->epoch,
                                          lookup_->graph.take_facts());
  if (!lookup_->graph.names().empty()) return;
  lookup_.reset();
  effects_.on_lookup_done();
}

void StateProbe::on_state(Backend& backend, const InternalResult& result) {
  std::optional<Findings> findings = result.error ? std::nullopt : parse_findings(result.rows);
  if (!findings) {
    log_failure("cannot query the session's state", result);
    return effects_.on_probe_failed();
  }
  backend.needs_reset |= !backend.baseline.subtract_from(*findings, core_.state);
  // What a SECURITY DEFINER function set with its owner's rights cannot be replayed.
  const auto set_by_code = [this](const std::string& name) {
    return !core_.state.has_set(name) && !core_.state.literal(name);
  };
  if (effects_.pins().has(Pin::Code) && std::ranges::any_of(findings->privileged, set_by_code))
    return effects_.probes().on_privileged_setting();
  backend.applied =
      core_.state.adopt(findings->parameters, core_.parameters.value("client_encoding"));
  // Code has set these, although the analysis may not have known their names.
  for (const SessionState::Found& found : findings->parameters) {
    const parser::SettingBits name = found.value ? parser::setting_bit(found.parameter) : 0;
    if (found.value != "" || (backend.custom_settings & name) == 0)
      core_.connections.custom_settings().add({.set = name});
  }
  statements_.on_probed(backend, findings->prepared);
  effects_.on_findings(*findings);
}

// A warning for each database and SQLSTATE. Repetitions are logged at a lower level.
void StateProbe::log_failure(std::string_view what, const InternalResult& result) const {
  const bool first = client_.services.unknown_code.first_warning(fmt::format(
      "{}\n{}\n{}", client_.catalog(), what, result.error ? result.error->sqlstate : ""));
  client_.write_log(first ? log::Level::Warning : log::Level::Debug1, "{}: {}", what,
                    result.error ? result.error->one_line() : "unexpected rows");
}

} // namespace weir::child
