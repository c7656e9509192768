#include "pcp/command_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <utility>
#include <vector>

#include "common/admin/process_facts.h"
#include "common/admin/show_health_checks.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/effective.h"
#include "common/config/log_settings.h"
#include "common/security/inputs.h"
#include "common/security/reload.h"
#include "common/security/reload_channel.h"
#include "common/security/settings.h"
#include "common/shmem/mapping.h"
#include "pcp/answers.h"
#include "pcp/watchdog_info.h"

namespace weir::pcp {
namespace {

using shmem::NodeAction;

tl::unexpected<Error> command_refused(std::string message, std::string detail) {
  return fail(make_error(sqlstate::kInternalError, std::move(message), std::move(detail)));
}

struct NodeCommand {
  Command command;
  NodeAction action;
  std::string_view refusal;
};

constexpr NodeCommand kNodeCommands[] = {
    {Command::AttachNode, NodeAction::Attach, "process attach node request failed"},
    {Command::DetachNode, NodeAction::Detach, "process detach node request failed"},
    {Command::DetachGracefully, NodeAction::DetachGracefully, "process detach node request failed"},
    {Command::PromoteNode, NodeAction::Promote, "invalid promote request"},
    {Command::PromoteGracefully, NodeAction::Promote, "invalid promote request"},
    {Command::RecoverNode, NodeAction::Recover, "process recovery request failed"}};

const NodeCommand* node_command(const Request& request) {
  const auto* found = std::ranges::find(kNodeCommands, request.command, &NodeCommand::command);
  return found != std::end(kNodeCommands) ? found : nullptr;
}

Error refusal_of(const Request& request, std::string reason) {
  const NodeCommand* command = node_command(request);
  return make_error(
      sqlstate::kInternalError,
      std::string(command ? command->refusal : "the request may not have reached every member"),
      std::move(reason));
}

int stop_signal(char mode) {
  return mode == 's' ? SIGTERM : mode == 'f' ? SIGINT : mode == 'i' ? SIGQUIT : 0;
}

} // namespace

CommandRunner::CommandRunner(process::RoleContext& context)
    : context_(context), config_(context.config), users_(context.security->pcp_users) {}

void CommandRunner::reload() {
  const auto reloaded = security::reload(*context_.reloads, *config_, *context_.security);
  if (!reloaded) return log::error("reload failed: {}", reloaded.error().one_line());
  config_ = reloaded->config;
  users_ = reloaded->security->pcp_users;
  log::configure(config::log_settings(*config_));
}

const std::string& CommandRunner::users() {
  const std::string path = config_->resolve_path(config_->pcp_conf_file);
  security::Inputs inputs;
  if (Result<std::string> text = inputs.file(path)) {
    users_ = *std::move(text);
  } else if (inputs.is_missing(path)) {
    users_.clear();
    log::warning("PCP: all logins will fail, because the password file \"{}\" does not exist",
                 path);
  } else {
    log::warning("PCP: cannot read \"{}\": {}; its previous entries stay in effect", path,
                 text.error().message);
  }
  return users_;
}

const shmem::NodeView& CommandRunner::nodes() {
  if (context_.mapping->node_table().epoch() != nodes_.epoch)
    context_.mapping->node_table().read(nodes_);
  return nodes_;
}

// The signal for the other members; 0: the request is for this one alone.
int CommandRunner::cluster_signal(const Request& request) const {
  if (!config_->use_watchdog) return 0;
  if (request.command == Command::StopCluster) return stop_signal(request.letter);
  if (request.letter != 'c') return 0;
  if (request.command == Command::RotateLog) return SIGUSR1;
  return request.command == Command::ReloadConfig ? SIGHUP : 0;
}

CommandRunner::Outcome CommandRunner::run(const Request& request, const std::string& user) {
  if (const int signal = cluster_signal(request); signal != 0)
    return ask_parent(request, user, NodeAction::SignalPeers, signal);
  const NodeCommand* command = node_command(request);
  if (command == nullptr) return run_here(request);
  NodeAction action = command->action;
  if (action == NodeAction::Promote && request.letter == 's') // --switchover
    action = nodes().primary < 0 ? NodeAction::PromoteStandby : NodeAction::PromoteAndSwitchover;
  return ask_parent(request, user, action, request.id);
}

CommandRunner::Outcome CommandRunner::run_here(const Request& request) {
  Outcome outcome;
  const Status done = answer(request, outcome);
  if (!done) {
    outcome = {};
    add_error(outcome.answer, done.error());
  }
  return outcome;
}

Status CommandRunner::answer(const Request& request, Outcome& outcome) {
  std::string& out = outcome.answer;
  switch (request.command) {
  case Command::NodeCount:
    add_done(out, request.command, {std::to_string(nodes().count)});
    return {};
  case Command::NodeInfo: return node_info(request, out);
  case Command::HealthCheckStats: {
    const shmem::NodeView& view = nodes();
    const auto counts = context_.mapping->observations().checks(view.count);
    return add_health_checks(out, admin::show_health_checks(view, counts, streaming()), request.id);
  }
  case Command::ProcessCount:
    add_process_count(out, admin::process_facts(*context_.mapping));
    return {};
  case Command::ProcessInfo:
    return add_process_info(out, admin::process_facts(*context_.mapping), request.id, reply_form());
  case Command::PoolStatus: {
    const auto delays = context_.mapping->observations().delays(nodes().count);
    add_pool_status(out, admin::status_items(*config_, nodes(), delays));
    return {};
  }
  case Command::Stop:
  case Command::StopCluster:
    outcome.signal = stop_signal(request.letter);
    if (outcome.signal == 0)
      return command_refused("process stop request failed",
                             "the mode must be s (smart), f (fast) or i (immediate)");
    break;
  case Command::ReloadConfig:
    outcome.awaits = context_.reloads->next_attempt();
    outcome.signal = SIGHUP;
    return {};
  case Command::SetParameter: break;
  case Command::RotateLog:
    if (!config_->logging_collector && config_->logfile.empty())
      return command_refused("process log rotation request failed",
                             "logging_collector is disabled");
    outcome.signal = SIGUSR1;
    break;
  case Command::InvalidateCache:
    if (!config::caches_results(*config_))
      return command_refused("process query cache invalidation request failed",
                             "query cache is not enabled");
    ++context_.mapping->status().cache_generation;
    break;
  case Command::WatchdogInfo: {
    if (!config_->use_watchdog)
      return command_refused("PCP: informing watchdog info failed", "watchdog is not enabled");
    shmem::WatchdogWord word;
    context_.mapping->watchdog().watchdog.read(word);
    const std::string text = watchdog_json(*config_, word, request.id);
    if (text.empty())
      return command_refused("PCP: informing watchdog info failed",
                             fmt::format("invalid watchdog node ID: {}", request.id));
    add_done(out, request.command, {text});
    return {};
  }
  default: return command_refused("invalid PCP packet", "this command is not valid at this point");
  }
  add_done(out, request.command);
  return {};
}

Status CommandRunner::node_info(const Request& request, std::string& out) {
  const shmem::NodeView& view = nodes();
  std::vector<admin::NodeFacts> facts(static_cast<std::size_t>(view.count));
  for (std::size_t id = 0; id < facts.size(); ++id) {
    context_.mapping->observations().read(static_cast<int>(id), facts[id].observation);
    context_.mapping->observations().read_delay(static_cast<int>(id), facts[id].delay);
  }
  return add_node_info(out, view, facts,
                       {request.id, streaming(), config_->delay_threshold_by_time > 0},
                       reply_form());
}

// A client of another release prints shifted fields without an error, so the log gives the hint.
AnswerForm CommandRunner::reply_form() {
  const std::string_view release = config_->pcp_compat_version;
  if (!config_->sources.contains("pcp_compat_version") && !std::exchange(form_logged_, true)) {
    log::print(log::Level::Log, {},
               "PCP replies have the format of Pgpool-II {}; set pcp_compat_version if you use the "
               "pcp_node_info or pcp_proc_info of another release",
               release);
  }
  return answer_form(release);
}

CommandRunner::Outcome CommandRunner::ask_parent(const Request& request, const std::string& user,
                                                 shmem::NodeAction action, int node) {
  shmem::NodeRequest asked{action, node, 0, {}};
  asked.asked_by.assign(user);
  Outcome outcome;
  outcome.awaits = context_.mapping->node_requests().ask(asked);
  if (!outcome.awaits)
    add_error(outcome.answer, refusal_of(request, "too many requests are pending; try again"));
  context_.wake_parent();
  return outcome;
}

std::optional<CommandRunner::Outcome> CommandRunner::resume(const Request& request, Ticket ticket) {
  Outcome next;
  if (const auto* attempt = std::get_if<std::uint64_t>(&ticket)) {
    const std::optional<Status> reloaded = context_.reloads->outcome_of(*attempt);
    if (!reloaded) return std::nullopt;
    if (reloaded->has_value()) {
      add_done(next.answer, Command::ReloadConfig);
    } else {
      add_error(next.answer,
                make_error(sqlstate::kInternalError, "process reload config request failed",
                           reloaded->error().message + "; nothing is changed"));
    }
    return next;
  }
  const auto decided =
      context_.mapping->node_requests().outcome(std::get<shmem::NodeRequestDesk::Ticket>(ticket));
  if (!decided) return std::nullopt;
  const std::string reason(decided->reason.view());
  if (cluster_signal(request) != 0) {
    // This member obeys even if the others could not be told.
    next = run_here(request);
    if (decided->accepted) return next;
    next = {{}, std::nullopt, next.signal};
    add_error(next.answer, refusal_of(request, reason + ". It was carried out on this member"));
  } else if (decided->accepted) {
    add_done(next.answer, request.command);
  } else {
    add_error(next.answer, refusal_of(request, reason));
  }
  return next;
}

void CommandRunner::signal_parent(int signal) const {
  ::kill(context_.mapping->status().parent_pid, signal);
}

} // namespace weir::pcp
