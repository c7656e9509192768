#include "pcp/command_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <utility>
#include <vector>

#include "common/admin/process_facts.h"
#include "common/admin/show_health_checks.h"
#include "common/base/log.h"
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

std::string refusal_of(const Request& request, std::string reason) {
  const NodeCommand* command = node_command(request);
  return refusal_answer(command ? command->refusal
                                : "the request may not have reached every member",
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
  switch (request.command) {
  case Command::NodeCount: return {done_answer(request.command, {std::to_string(nodes().count)})};
  case Command::NodeInfo: return {node_info(request)};
  case Command::HealthCheckStats: {
    const shmem::NodeView& view = nodes();
    const auto counts = context_.mapping->observations().checks.first(view.count);
    return {health_check_answer(admin::show_health_checks(view, counts, streaming()), request.id)};
  }
  case Command::ProcessCount:
    return {process_count_answer(admin::process_facts(*context_.mapping))};
  case Command::ProcessInfo:
    return {process_info_answer(admin::process_facts(*context_.mapping), request.id, reply_form())};
  case Command::PoolStatus: {
    const auto delays = context_.mapping->observations().delays.first(nodes().count);
    return {pool_status_answer(admin::status_items(*config_, nodes(), delays))};
  }
  case Command::Stop:
  case Command::StopCluster:
    if (stop_signal(request.letter) == 0)
      return {refusal_answer("process stop request failed",
                             "the mode must be s (smart), f (fast) or i (immediate)")};
    return {.answer = done_answer(request.command), .signal = stop_signal(request.letter)};
  case Command::ReloadConfig: return {.awaits = context_.reloads->next_attempt(), .signal = SIGHUP};
  case Command::SetParameter: return {done_answer(request.command)};
  case Command::RotateLog:
    if (!config_->logging_collector && config_->logfile.empty())
      return {
          refusal_answer("process log rotation request failed", "logging_collector is disabled")};
    return {.answer = done_answer(request.command), .signal = SIGUSR1};
  case Command::InvalidateCache:
    if (!config::caches_results(*config_))
      return {refusal_answer("process query cache invalidation request failed",
                             "query cache is not enabled")};
    ++context_.mapping->status().cache_generation;
    return {done_answer(request.command)};
  case Command::WatchdogInfo: return {watchdog_info(request)};
  default: return {refusal_answer("invalid PCP packet", "this command is not valid at this point")};
  }
}

std::string CommandRunner::watchdog_info(const Request& request) const {
  constexpr std::string_view kFailed = "PCP: informing watchdog info failed";
  if (!config_->use_watchdog) return refusal_answer(kFailed, "watchdog is not enabled");
  shmem::WatchdogWord word;
  context_.mapping->watchdog().watchdog.read(word);
  const std::string text = watchdog_json(*config_, word, request.id);
  if (text.empty())
    return refusal_answer(kFailed, fmt::format("invalid watchdog node ID: {}", request.id));
  return done_answer(request.command, {text});
}

std::string CommandRunner::node_info(const Request& request) {
  const shmem::NodeView& view = nodes();
  std::vector<admin::NodeFacts> facts(static_cast<std::size_t>(view.count));
  for (std::size_t id = 0; id < facts.size(); ++id) {
    context_.mapping->observations().read(static_cast<int>(id), facts[id].observation);
    if (view.primary >= 0)
      context_.mapping->observations().delays.read(static_cast<int>(id), facts[id].delay);
  }
  return node_info_answer(
      view, facts, {request.id, streaming(), config_->delay_threshold_by_time > 0}, reply_form());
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
    outcome.answer = refusal_of(request, "too many requests are pending; try again");
  context_.wake_parent();
  return outcome;
}

std::optional<CommandRunner::Outcome> CommandRunner::resume(const Request& request, Ticket ticket) {
  if (const auto* attempt = std::get_if<std::uint64_t>(&ticket)) {
    const std::optional<Status> reloaded = context_.reloads->outcome_of(*attempt);
    if (!reloaded) return std::nullopt;
    if (reloaded->has_value()) return Outcome{done_answer(Command::ReloadConfig)};
    return Outcome{refusal_answer("process reload config request failed",
                                  reloaded->error().message + "; nothing is changed")};
  }
  const auto decided =
      context_.mapping->node_requests().outcome(std::get<shmem::NodeRequestDesk::Ticket>(ticket));
  if (!decided) return std::nullopt;
  const std::string reason(decided->reason.view());
  if (cluster_signal(request) == 0)
    return Outcome{decided->accepted ? done_answer(request.command) : refusal_of(request, reason)};
  // This member obeys even if the others could not be told.
  Outcome here = run_here(request);
  if (decided->accepted) return here;
  return Outcome{.answer = refusal_of(request, reason + ". It was carried out on this member"),
                 .signal = here.signal};
}

void CommandRunner::signal_parent(int signal) const {
  ::kill(context_.mapping->status().parent_pid, signal);
}

} // namespace weir::pcp
