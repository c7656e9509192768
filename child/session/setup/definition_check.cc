#include "child/session/setup/definition_check.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "analysis/catalog/object_version.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/unknown_code.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::child {

SetupQueryPtr DefinitionCheck::next_query(Backend& backend, const Batch& batch,
                                          const RoutePlan& plan) {
  using Server = CatalogWatch::Server;
  const Server server = client_.is_primary(backend) ? Server::Primary : Server::Standby;
  const CatalogWatch::Database& database = client_.services.resolver.watched(core_.parsing.id());
  if (CatalogWatch::may_be_due(database, server, client_.now()) && backend.status == 'I') {
    if (auto query = periodic_check(backend, server)) return query;
  }
  if (!is_strict_read(backend) || can_guard(backend, batch)) return nullptr;
  CatalogWatch::Check check = take_strict_check(backend, batch, plan);
  return check.empty() ? nullptr : run(backend, std::move(check));
}

// 0 if health does not sample the standby.
std::uint64_t DefinitionCheck::position_of(const Backend& backend) const {
  const std::uint64_t sampled = client_.services.cluster.positions().standby(backend.node()).lsn;
  return sampled != 0 ? std::max(sampled, backend.replay.lsn) : 0;
}

// On the standby route, a check could only move the read to the primary.
bool DefinitionCheck::is_strict_read(const Backend& backend) const {
  return client_.causal_mode() == config::CausalMode::Strict && !client_.is_primary(backend) &&
         !client_.standby_only;
}

// A failed guard costs the connection, so the session must have nothing there that it needs.
bool DefinitionCheck::can_guard(const Backend& backend, const Batch& batch) const {
  const Transaction& transaction = core_.transaction;
  if (needs_round_trip_ || !batch.complete() || client_.is_home(backend)) return false;
  const bool can_leave =
      backend.node() == transaction.node()
          ? backend.status == 'T' && transaction.can_move()
          : backend.status == 'I' && (transaction.idle() || transaction.deferred());
  // Inside such a transaction the check would take the snapshot.
  const bool is_repeatable_read = core_.attempt.target().repeatable;
  return can_leave && !transaction.ties().any() && !is_repeatable_read &&
         !client_.services.unknown_code.lookups_fail(login_key(), client_.now());
}

void DefinitionCheck::add_guard(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  constexpr std::string_view kChanged = "22P02";
  if (!is_strict_read(backend) || !can_guard(backend, batch)) return;
  CatalogWatch::Check check = take_strict_check(backend, batch, plan);
  if (check.empty()) return;

  StateSync::Guard guard;
  const bool in_transaction = backend.status != 'I';
  guard.add(in_transaction ? "SAVEPOINT pgweir_check" : "START TRANSACTION");
  guard.add(lb::version_settings());
  guard.add(check.assertion());
  if (in_transaction) guard.add("ROLLBACK TO pgweir_check");
  guard.add(in_transaction ? "RELEASE pgweir_check" : "END");
  guard.done = [this, &backend, kChanged, check = std::move(check)](const Error* error, Bytes) {
    if (error == nullptr) return client_.services.catalog_lookup.watch().confirm(check);
    // The retry finds out what has changed, in a round trip of its own.
    needs_round_trip_ = true;
    verified_on_ = 0;
    if (error->sqlstate == kChanged) backend.taint(CloseCause::OutsideDdl);
    if (error->sqlstate == sqlstate::kInsufficientPrivilege) {
      InternalResult result;
      result.error = *error;
      on_failure(backend, check, result);
    }
  };
  sync_.add_guard(std::move(guard));
}

// The checks of plain tables are limited in rate, and other reads use up that rate.
bool DefinitionCheck::may_be_due(const Backend& backend, const FactsPtr& facts) const {
  using Server = CatalogWatch::Server;
  const Server server = client_.is_primary(backend) ? Server::Primary : Server::Standby;
  const CatalogWatch::Database& database = client_.services.resolver.watched(core_.parsing.id());
  if (CatalogWatch::may_be_due(database, server, client_.now()) && checks_periodically())
    return true;
  if (server == Server::Primary || client_.causal_mode() != config::CausalMode::Strict)
    return false;
  const Resolution& text = core_.parsing.resolve(facts);
  if (!text.resolved.reads_beyond && !text.resolved.user_functions) return false;
  CatalogWatch::Check check;
  check.lsn = position_of(backend);
  client_.services.catalog_lookup.watch().add_unverified(text.uses, check);
  return !check.empty();
}

bool DefinitionCheck::checks_periodically() const {
  // Otherwise facts affect neither the choice of a node, the cache nor the release of a connection.
  const bool uses_facts = client_.shares_connections() || client_.reads_depend_on_facts();
  return client_.config().catalog_check_period != 0 && uses_facts &&
         !client_.identity.is_replication();
}

SetupQueryPtr DefinitionCheck::periodic_check(Backend& backend, CatalogWatch::Server server) {
  if (!checks_periodically()) return nullptr;
  const std::chrono::seconds period(client_.config().catalog_check_period);
  CatalogWatch::Check check = client_.services.catalog_lookup.watch().take_due(
      client_.services.resolver.watched(core_.parsing.id()), server, client_.now(), period);
  if (check.empty()) return nullptr;
  return run(backend, std::move(check));
}

// Empty if the batch needs none. Otherwise it counts as verified on this connection.
CatalogWatch::Check DefinitionCheck::take_strict_check(const Backend& backend, const Batch& batch,
                                                       const RoutePlan& plan) {
  const bool can_move =
      !core_.attempt.tied() && backend.status != 'E' && !core_.attempt.primary_only();
  // An early read that runs again is on a standby that has replayed more.
  const bool is_verified =
      verified_on_ == backend.serial && (!was_early_ || core_.attempt.is_early());
  if (!can_move || is_verified) return {};
  // The standby was chosen because this position is at or after the read's barrier.
  CatalogWatch::Check check;
  check.lsn = position_of(backend);
  const CatalogWatch& watch = client_.services.catalog_lookup.watch();
  bool only_tables = true;
  const auto add = [&](const Resolution& text) {
    watch.add_unverified(text.uses, check);
    only_tables &= !text.resolved.reads_beyond && !text.resolved.user_functions;
  };
  for (const RoutePlan::Entry& entry : plan.entries) {
    add(*entry.text);
    if (entry.executed != nullptr) add(*entry.executed);
  }
  const auto has_text = [](const BatchItem& item) { return item.text_facts() != nullptr; };
  if (const auto item = std::ranges::find_if(batch.items, has_text);
      plan.entries.empty() && item != batch.items.end())
    add(core_.parsing.resolve(item->text_facts()));
  if (check.empty() || (only_tables && !watch.admits_table_check(client_.now()))) return {};
  verified_on_ = backend.serial;
  was_early_ = core_.attempt.is_early();
  return check;
}

SetupQueryPtr DefinitionCheck::run(Backend& backend, CatalogWatch::Check check) {
  // The role recently lacked the privilege to read the catalog.
  if (client_.services.unknown_code.lookups_fail(login_key(), client_.now())) {
    fall_back(backend, check);
    return nullptr;
  }
  const std::string query = check.query();
  auto answered = [this, &backend, check = std::move(check)](InternalResult& result) {
    using enum CatalogWatch::Outcome;
    const CatalogWatch::Outcome outcome =
        result.error ? Failed : client_.services.catalog_lookup.watch().finish(check, result.rows);
    if (outcome == Changed) core_.attempt.choose_again();
    if (outcome == Failed) on_failure(backend, check, result);
    // The pool resets its other connections, but this one is already taken.
    const bool may_have_leak =
        backend.applied == Backend::kAsImage && backend.predates_outside_ddl();
    if (may_have_leak) backend.taint(CloseCause::OutsideDdl);
    return may_have_leak ? SetupOutcome::Reconnect : SetupOutcome::Continue;
  };
  return setup_check(backend, {lb::version_settings(), query}, std::move(answered));
}

void DefinitionCheck::on_failure(const Backend& backend, const CatalogWatch::Check& check,
                                 const InternalResult& result) {
  UnknownCode& failures = client_.services.unknown_code;
  const std::string sqlstate = result.error ? result.error->sqlstate : "";
  ++client_.shared_status().lookup_failures;
  if (sqlstate == sqlstate::kInsufficientPrivilege)
    failures.on_lookup_failed(login_key(), client_.now());
  const bool first = failures.first_warning(fmt::format("{}\ncheck\n{}", login_key(), sqlstate));
  client_.write_log(first ? log::Level::Warning : log::Level::Debug1,
                    "cannot check for DDL on this client's server connection, so a service "
                    "connection is used and strict reads run on the primary: {}",
                    result.error ? result.error->one_line() : "unexpected rows");
  fall_back(backend, check);
}

void DefinitionCheck::fall_back(const Backend& backend, const CatalogWatch::Check& check) {
  if (check.lsn == 0) return CatalogWatch::leave_to_service(check);
  core_.attempt.choose_again();
  // An open transaction moves to the primary if its statement has an unknown name.
  if (backend.status != 'I') return client_.services.catalog_lookup.watch().discard(check);
  core_.attempt.require_primary(lb::Reason::CatalogPending);
}

std::string DefinitionCheck::login_key() const {
  return client_.catalog() + '\n' + client_.identity.key.user;
}

} // namespace weir::child
