#include "cluster/standbys/recovery.h"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <utility>

#include "cluster/scripts/node_commands.h"
#include "common/base/clock.h"
#include "common/base/log.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kAskLimit{10000};
constexpr std::chrono::hours kNoLimit{24 * 365};
// Where Pgpool-II looked for its functions before it had recovery_database.
constexpr const char* kOldDatabase = "template1";

std::string folder_of(const std::string& path) {
  return path.substr(0, path.rfind('/') + 1);
}

std::string_view stage_text(RecoveryState state) {
  switch (state) {
  case RecoveryState::FirstStage: return "running the first stage";
  case RecoveryState::SecondStage: return "running the second stage";
  case RecoveryState::Starting: return "starting the server";
  case RecoveryState::Waiting: return "waiting for the server to stream";
  case RecoveryState::Idle:
  case RecoveryState::Asking: break;
  }
  return "looking for the recovery script";
}

// What a script has said last is most often why it has failed.
std::string last_line(std::string_view output) {
  const std::size_t end = output.find_last_not_of(" \t\r\n");
  if (end == std::string_view::npos) return {};
  output = output.substr(0, end + 1);
  return fmt::format(": {}", output.substr(output.find_last_of("\r\n") + 1));
}

} // namespace

void Recovery::begin(const shmem::NodeRequest& request, Answer answer) {
  const std::string obstacle =
      state_ != RecoveryState::Idle
          ? fmt::format("node {} is being recovered, and only one recovery can run at a time",
                        order_.target.id)
          : recovery_obstacle(cluster_.config(), cluster_.view(), request.node);
  if (!obstacle.empty()) {
    log::info("could not recover node {}: {}", request.node, obstacle);
    return answer(shmem::refusal(obstacle));
  }
  config_ = cluster_.host.config;
  order_ = recovery_order(*config_, cluster_.view(), request.node);
  extension_ = {};
  asked_by_ = request.asked_by.view();
  answer_ = std::move(answer);
  asked_template_ = false;
  log::info("starting the recovery of node {} from node {}, requested by {}", order_.target.id,
            order_.primary.id, asked_by_);
  cluster_.nodes.set_admin(order_.target.id, shmem::NodeAdmin::Detached, asked_by_);
  enter(RecoveryState::Asking);
}

void Recovery::enter(RecoveryState state) {
  state_ = state;
  since_ms_ = monotonic_milliseconds(monotonic_now());
  const std::string text = recovery_text(state, order_);
  log::info("node {}: {}", order_.target.id, text);
  cluster_.nodes.set_note(order_.target.id, text);
  cluster_.host.update_soon();
  switch (state) {
  case RecoveryState::Idle: return;
  case RecoveryState::Asking: return ask();
  case RecoveryState::FirstStage: return stage(order_.first_stage);
  case RecoveryState::SecondStage: return stage(order_.second_stage);
  case RecoveryState::Starting: return start();
  case RecoveryState::Waiting: return;
  }
}

void Recovery::ask() {
  ServerLogin login = cluster_.login(order_.primary.id);
  if (asked_template_) login.database = kOldDatabase;
  query_ = std::make_unique<ServerQuery>(cluster_.host.loop, std::move(login));
  query_->ask(kExtensionQuestion, kAskLimit, [this](const Result<SqlRows>& rows) { asked(rows); });
}

void Recovery::asked(const Result<SqlRows>& rows) {
  if (!rows && !asked_template_)
    return end(fmt::format("could not check for the extension pgpool_recovery on node {}: {}",
                           order_.primary.id, rows.error().message));
  if (rows && !rows->empty() && rows->front().size() == 2) {
    extension_.schema = first_row_text(rows);
    extension_.arguments = cell_number<int>(rows->front(), 1);
    return step_ended({});
  }
  if (!std::exchange(asked_template_, true)) return ask();
  query_.reset();
  const std::string script = config_->resolve_path(order_.first_stage);
  if (::access(script.c_str(), X_OK) == 0) return step_ended({});
  end(fmt::format("node {} has no extension pgpool_recovery in the database "
                  "{}, and pgweir's machine has no executable script {}",
                  order_.primary.id, config_->recovery_database, script));
}

void Recovery::stage(const std::string& script) {
  if (extension_.arguments > 0) return run_there(stage_statement(extension_, script, order_));
  run_here(stage_command(config_->resolve_path(script), order_));
}

void Recovery::start() {
  if (extension_.arguments > 0) return run_there(start_statement(extension_, order_));
  const std::string script =
      folder_of(config_->resolve_path(order_.first_stage)) + "pgpool_remote_start";
  if (::access(script.c_str(), X_OK) == 0) return run_here(start_command(script, order_));
  log::info("node {}: there is no executable script {}; assuming "
            "that the previous stage has started the server",
            order_.target.id, script);
  step_ended({});
}

void Recovery::run_there(const std::string& sql) {
  const Milliseconds limit =
      config_->recovery_command_timeout > 0
          ? Milliseconds(std::chrono::seconds(config_->recovery_command_timeout))
          : Milliseconds(kNoLimit);
  query_->ask(sql, limit, [this](const Result<SqlRows>& rows) {
    const bool done = first_row_text(rows) == "t";
    step_ended(done   ? std::string()
               : rows ? "the function of the extension pgpool_recovery "
                        "reported a failure; see the primary's server log"
                      : rows.error().message +
                            " (see the primary's server log for the script's output)");
  });
}

void Recovery::run_here(std::string line) {
  command_ = std::make_unique<command::Command>(cluster_.host.loop);
  command::Order order;
  order.line = std::move(line);
  order.limit = std::chrono::seconds(config_->recovery_command_timeout);
  order.on_line = into_log(fmt::format("recovery of node {}", order_.target.id));
  log::info("recovery of node {}: running {}", order_.target.id, order.line);
  command_->run(std::move(order), [this, number = ++commands_](const command::Outcome& outcome) {
    const std::string problem =
        outcome.ok() ? "" : "the script " + outcome.problem + last_line(outcome.output);
    // Later: this command stands on the stack, and the next step has another.
    cluster_.host.loop.defer([this, number, problem] {
      if (number == commands_) step_ended(problem);
    });
  });
}

void Recovery::step_ended(const std::string& problem) {
  problem.empty() ? enter(next_state(state_, order_)) : end(problem);
}

void Recovery::look() {
  if (state_ == RecoveryState::Idle) return;
  shmem::Observation seen;
  cluster_.host.mapping.observations().read(order_.target.id, seen);
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  const auto problem = look_at_recovery(state_, order_, cluster_.view(), seen, since_ms_, now,
                                        config_->recovery_timeout * 1000);
  if (problem) end(*problem);
}

void Recovery::end(const std::string& problem) {
  const int node = order_.target.id;
  const std::string_view stage = stage_text(state_);
  state_ = RecoveryState::Idle;
  query_.reset();
  command_.reset();
  ++commands_;
  shmem::NodeOutcome outcome{problem.empty(), {}};
  if (problem.empty()) {
    log::info("node {} has been recovered", node);
    cluster_.nodes.set_note(node, {});
    cluster_.nodes.set_admin(node, shmem::NodeAdmin::Ready, asked_by_);
  } else {
    log::error("recovery of node {} failed while {}: {}", node, stage, problem);
    const bool attached = cluster_.view().at(node).admin == shmem::NodeAdmin::Ready;
    cluster_.nodes.set_note(node, attached ? std::string() : "recovery failed: " + problem);
    outcome.reason.assign(problem);
  }
  if (const Answer answer = std::exchange(answer_, nullptr)) answer(outcome);
  cluster_.host.update_soon();
}

} // namespace weir::cluster
