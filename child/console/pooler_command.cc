#include "child/console/pooler_command.h"

#include <fmt/format.h>

#include <algorithm>

#include "child/console/node_asker.h"
#include "child/console/survey.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

using shmem::PoolerAction;

shmem::NodeRequest pooler_request(PoolerAction action, std::string_view name,
                                  std::string_view asked_by) {
  shmem::NodeRequest request;
  request.action = shmem::NodeAction::Pooler;
  request.asked_by.assign(asked_by);
  request.pooler.action = action;
  request.pooler.name.assign(name);
  return request;
}

Error parent_refusal(PoolerAction action, std::string reason) {
  if (action == PoolerAction::Reload)
    return make_error(sqlstate::kConfigFileError, "RELOAD failed, see logs for additional details",
                      std::move(reason));
  if (action == PoolerAction::Set)
    return make_error(sqlstate::kInvalidParameterValue, "SET failed", std::move(reason));
  return make_error(sqlstate::kObjectNotInPrerequisiteState, std::move(reason));
}

} // namespace

void PoolerCommand::run(const admin::ConsoleCommand& command, Done done) {
  command_ = command;
  began_ = monotonic_now();
  canceled_ = false;
  done_ = std::move(done);
  notice_.clear();
  // It bounds an earlier PAUSE that still waits.
  if (command.timeout > 0 && services_.control.state().all.paused == shmem::PauseCause::Command)
    return on_outcome({true, {}});
  if (command.pooler == PoolerAction::CancelStatement) {
    return services_.survey.ask(static_cast<std::uint32_t>(admin::Asked::Activity), this,
                                [this](const admin::Census& census) { count_calls(census); });
  }
  if (command.pooler != PoolerAction::KillClient && command.pooler != PoolerAction::CancelClient)
    return ask_parent();
  services_.survey.ask(static_cast<std::uint32_t>(admin::Asked::Clients), this,
                       [this](const admin::Census& census) { find_client(census); });
}

void PoolerCommand::find_client(const admin::Census& census) {
  const auto count =
      std::ranges::count(census.clients, command_.client_id, &admin::SocketFacts::id);
  if (count != 1)
    return finish(
        fail(make_error(sqlstate::kUndefinedObject,
                        count == 0 ? "client not found" : "more than one client has that id")));
  ask_parent(
      std::ranges::find(census.clients, command_.client_id, &admin::SocketFacts::id)->serial);
}

void PoolerCommand::count_calls(const admin::Census& census) {
  const auto count = std::ranges::count_if(census.clients, [this](const admin::SocketFacts& one) {
    return one.activity.fingerprint == command_.statement.fingerprint;
  });
  notice_ = fmt::format("found {} running or waiting call{}", count, count == 1 ? "" : "s");
  ask_parent();
}

void PoolerCommand::ask_parent(std::uint64_t client) {
  shmem::NodeRequest request = pooler_request(
      command_.pooler,
      command_.pooler == PoolerAction::Set ? command_.parameter : command_.database, asked_by_);
  request.pooler.value.assign(command_.value);
  request.pooler.client = client;
  request.pooler.statement = command_.statement;
  if (!services_.node_asker.ask(request, this,
                                [this](const auto& outcome) { on_outcome(outcome); }))
    finish(fail(make_error(sqlstate::kLockNotAvailable, "too many console commands are running", {},
                           "Try again in a moment.")));
}

void PoolerCommand::on_outcome(const shmem::NodeOutcome& outcome) {
  std::string reason(outcome.reason.view());
  if (!outcome.accepted) return finish(fail(parent_refusal(command_.pooler, std::move(reason))));
  if (!reason.empty()) notice_ = std::move(reason);
  waiting_ = true;
  if (command_.pooler == PoolerAction::Suspend ||
      (command_.pooler == PoolerAction::Resume && command_.database.empty()))
    suspended_ = command_.pooler == PoolerAction::Suspend;
  // The process may end as soon as the children have applied a shutdown.
  if (command_.name == "SHUTDOWN") return on_census({});
  poll_.arm(Milliseconds::zero());
  if (canceled_) cancel();
}

void PoolerCommand::poll() {
  const bool lists =
      command_.pooler == PoolerAction::Pause || command_.pooler == PoolerAction::WaitClose;
  services_.survey.ask(static_cast<std::uint32_t>(admin::Asked::Current) |
                           (lists ? static_cast<std::uint32_t>(admin::Asked::Servers) : 0U),
                       this, [this](const admin::Census& census) { on_census(census); });
}

void PoolerCommand::on_census(const admin::Census& census) {
  constexpr Milliseconds kPeriod{20};
  const bool pauses = command_.pooler == PoolerAction::Pause;
  if (pauses && !services_.control.state().paused(command_.database))
    return finish(fail(make_error(sqlstate::kQueryCanceled, "PAUSE was canceled by RESUME")));
  const auto is_awaited = [&](const admin::SocketFacts& server) {
    return (command_.database.empty() || server.database == command_.database) &&
           (pauses || server.close_needed);
  };
  if ((pauses || command_.pooler == PoolerAction::WaitClose) &&
      (!census.silent.empty() || std::ranges::any_of(census.servers, is_awaited))) {
    if (command_.timeout == 0 || monotonic_now() - began_ < std::chrono::seconds(command_.timeout))
      return poll_.arm(kPeriod);
    notice_ =
        "the timeout has expired, so the clients that had a server connection are disconnected";
    command_.pooler = PoolerAction::EnforcePause;
    return ask_parent();
  }
  LocalAnswer answer{{}, command_.name, {}};
  if (!census.silent.empty()) notice_ = "a child process has not confirmed the command yet";
  if (!notice_.empty()) answer.notices.push_back(console_notice(notice_));
  finish(std::move(answer));
}

void PoolerCommand::resume() {
  services_.node_asker.ask(
      pooler_request(PoolerAction::Resume, suspended_ ? "" : command_.database, asked_by_), nullptr,
      nullptr);
}

void PoolerCommand::cancel() {
  canceled_ = true;
  if (!waiting_ ||
      (command_.pooler != PoolerAction::Pause && command_.pooler != PoolerAction::WaitClose))
    return;
  if (command_.pooler == PoolerAction::Pause) resume();
  finish(fail(make_error(sqlstate::kQueryCanceled, "canceling statement due to user request")));
}

void PoolerCommand::abandon() {
  if (suspended_ && services_.control.state().suspended) resume();
  suspended_ = false;
  done_ = nullptr;
  finish({});
}

void PoolerCommand::finish(Result<LocalAnswer> answer) {
  waiting_ = false;
  poll_.disarm();
  services_.survey.withdraw(this);
  services_.node_asker.withdraw(this);
  if (const Done done = std::exchange(done_, nullptr)) done(std::move(answer));
}

} // namespace weir::child
