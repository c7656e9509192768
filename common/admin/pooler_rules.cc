#include "common/admin/pooler_rules.h"

#include <fmt/format.h>

#include "common/admin/console_names.h"
#include "common/base/sqlstate.h"
#include "common/config/database_route.h"

namespace weir::admin {
namespace {

using shmem::DatabaseControl;
using shmem::PauseCause;
using shmem::PoolerAction;
using shmem::PoolerState;

// Every child that runs has long acted on an older stamp.
constexpr std::int64_t kStampLifetime = 60'000'000;

std::unexpected<Error> not_possible(std::string message) {
  return fail(make_error(sqlstate::kObjectNotInPrerequisiteState, std::move(message)));
}

std::string_view verb_of(PoolerAction action) {
  switch (action) {
  case PoolerAction::Pause: return "pause";
  case PoolerAction::Disable: return "disable";
  case PoolerAction::Enable: return "enable";
  case PoolerAction::Kill: return "kill";
  case PoolerAction::Reconnect: return "reconnect";
  case PoolerAction::WaitClose: return "wait in";
  default: return "resume";
  }
}

void forget_unused(PoolerState& state, std::int64_t now) {
  const auto unused = [now](const DatabaseControl& one) {
    const std::int64_t stamp = std::max({one.killed_at, one.reconnect_at, one.wait_close_at});
    return one.paused == PauseCause::None && !one.resumed && !one.disabled &&
           (stamp == 0 || now - stamp > kStampLifetime);
  };
  DatabaseControl* first = state.entries.data();
  state.count =
      static_cast<std::size_t>(std::remove_if(first, first + state.count, unused) - first);
}

// Null if the table is full.
DatabaseControl* entry_for(PoolerState& state, std::string_view name) {
  for (DatabaseControl& one : std::span(state.entries).first(state.count)) {
    if (one.name.view() == name) return &one;
  }
  if (state.count == PoolerState::kMaxDatabases) return nullptr;
  DatabaseControl& added = state.entries[state.count++] = {};
  added.name.assign(name);
  return &added;
}

Status check_state(const PoolerState& state, PoolerAction action, std::string_view name) {
  using enum PoolerAction;
  const bool stopped = state.all.paused == PauseCause::Command || state.suspended;
  if (action == Resume && state.shutdown != None) return not_possible("pooler is shutting down");
  if ((action == Pause || action == Suspend || action == Kill) && stopped)
    return not_possible("already suspended/paused");
  if (action == Suspend && std::ranges::any_of(state.databases(), [](auto& one) {
        return one.paused != PauseCause::None;
      }))
    return not_possible("cannot suspend with paused databases");
  if (action != Resume) return {};
  if (name.empty())
    return stopped || state.all.paused == PauseCause::Kill
               ? Status()
               : not_possible("pooler is not paused/suspended");
  const DatabaseControl& own = state.of(name);
  if (own.paused != PauseCause::None || (state.all.paused == PauseCause::Kill && !own.resumed))
    return {};
  return not_possible(fmt::format("database {} is not paused", name));
}

void change(PoolerState& state, DatabaseControl& target, const shmem::PoolerRequest& request,
            std::int64_t now) {
  using enum PoolerAction;
  const bool all = &target == &state.all;
  switch (request.action) {
  case Pause: target.paused = PauseCause::Command; break;
  case EnforcePause:
    if (state.paused(request.name.view())) target.pause_enforced_at = now;
    break;
  case Kill:
    target.paused = PauseCause::Kill;
    target.killed_at = now;
    break;
  case Resume:
    target.paused = PauseCause::None;
    target.resumed = state.all.paused == PauseCause::Kill;
    state.suspended = state.suspended && !all;
    break;
  case Suspend: state.suspended = true; break;
  case Disable:
  case Enable: target.disabled = request.action == Disable; break;
  case Reconnect: target.reconnect_at = now; break;
  case WaitClose: target.wait_close_at = now; break;
  case KillClient:
    *std::ranges::min_element(state.client_kills, {},
                              &PoolerState::ClientKill::at) = {request.client, now};
    break;
  case CancelClient:
  case CancelStatement:
    *std::ranges::min_element(state.cancels, {}, &PoolerState::Cancel::at) = {
        request.client, request.statement.fingerprint, now};
    break;
  case WaitForClients:
  case WaitForServers:
    if (state.shutdown == None) state.shutdown_at = now;
    state.shutdown = std::max(state.shutdown, request.action);
    break;
  default: break;
  }
  if (!all || (request.action != Pause && request.action != Kill && request.action != Resume))
    return;
  for (DatabaseControl& one : state.entries) one.resumed = false;
}

Status override_limit(PoolerState& state, const shmem::StatementOverride& wanted) {
  using shmem::StatementOverride;
  auto& limits = state.statement_limits;
  auto* entry = std::ranges::find(limits, wanted.fingerprint, &StatementOverride::fingerprint);
  if (wanted.calls == StatementOverride::kDefault) {
    if (entry != limits.end()) *entry = {};
    return {};
  }
  if (entry == limits.end()) entry = std::ranges::find(limits, 0U, &StatementOverride::fingerprint);
  if (entry == limits.end())
    return not_possible(fmt::format("at most {} statements can have a limit from the console; "
                                    "remove one with LIMIT STATEMENT ... TO DEFAULT",
                                    limits.size()));
  *entry = wanted;
  return {};
}

} // namespace

Status apply_request(PoolerState& state, const shmem::PoolerRequest& request,
                     const config::Config& config, std::int64_t now) {
  const std::string_view name = request.name.view();
  if (is_console(name))
    return not_possible(fmt::format("cannot {} admin db: {}", verb_of(request.action), name));
  if (!name.empty() && !config::database_route(config, name) && state.of(name).name.view().empty())
    return not_possible(fmt::format("no such database: {}", name));
  WEIR_TRY(check_state(state, request.action, name));
  if (request.action == PoolerAction::LimitStatement)
    WEIR_TRY(override_limit(state, request.statement));
  now = std::max(now, state.changed_at + 1);
  forget_unused(state, now);
  DatabaseControl* target = name.empty() ? &state.all : entry_for(state, name);
  if (target == nullptr)
    return not_possible(
        fmt::format("at most {} databases can be paused, disabled, killed or reconnected at a time",
                    PoolerState::kMaxDatabases));
  change(state, *target, request, now);
  state.changed_at = now;
  return {};
}

bool pauses_nodes(const PoolerState& state, const config::Config& config) {
  const auto on_nodes = [&config](const DatabaseControl& one) {
    const auto route = one.paused == PauseCause::Command
                           ? config::database_route(config, one.name.view())
                           : std::nullopt;
    return route && !route->direct();
  };
  return state.all.paused == PauseCause::Command ||
         std::ranges::any_of(state.databases(), on_nodes);
}

} // namespace weir::admin
