#include "cluster/scripts/node_commands.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr int kMostLines = 200;
constexpr std::size_t kMostWaiting = 2 * std::size_t{shmem::kMaxNodes};

Error failed(std::string message) {
  return make_error(sqlstate::kInternalError, std::move(message));
}

} // namespace

NodeCommand node_command(const config::Config& config, NodeEvent event) {
  const Milliseconds limit = std::chrono::seconds(config.failover_command_timeout);
  if (event == NodeEvent::Attached) return {"failback_command", config.failback_command, limit};
  if (event == NodeEvent::Follow)
    return {"follow_primary_command", config.follow_primary_command,
            std::chrono::seconds(config.follow_primary_command_timeout)};
  if (event == NodeEvent::PrimaryLost && !config.primary_failover_command.empty())
    return {"primary_failover_command", config.primary_failover_command, limit};
  if (event == NodeEvent::StandbyLost && !config.standby_failover_command.empty())
    return {"standby_failover_command", config.standby_failover_command, limit};
  return {"failover_command", config.failover_command, limit};
}

std::vector<command::Placeholder> node_placeholders(const config::Config& config,
                                                    const NodeChange& change) {
  const auto backend = [&](int id) {
    return id >= 0 && static_cast<std::size_t>(id) < config.backends.size()
               ? &config.backends[static_cast<std::size_t>(id)]
               : nullptr;
  };
  const auto id_of = [&](int id) { return std::to_string(backend(id) != nullptr ? id : -1); };
  const auto host = [&](int id) {
    return backend(id) != nullptr ? backend(id)->hostname : std::string();
  };
  const auto port = [&](int id) {
    return backend(id) != nullptr ? std::to_string(backend(id)->port) : std::string();
  };
  const auto folder = [&](int id) {
    return backend(id) != nullptr ? backend(id)->data_directory : std::string();
  };
  return {{'d', id_of(change.node)},       {'h', host(change.node)},
          {'p', port(change.node)},        {'D', folder(change.node)},
          {'m', id_of(change.new_main)},   {'H', host(change.new_main)},
          {'r', port(change.new_main)},    {'R', folder(change.new_main)},
          {'M', id_of(change.old_main)},   {'P', id_of(change.old_primary)},
          {'N', host(change.old_primary)}, {'S', port(change.old_primary)}};
}

std::function<void(std::string_view)> into_log(std::string name) {
  return [name = std::move(name), lines = 0](std::string_view line) mutable {
    if (++lines > kMostLines) return;
    log::info("{}: {}", name, line);
    if (lines == kMostLines)
      log::info("{}: output after the first {} lines is not logged", name, kMostLines);
  };
}

NodeCommands::NodeCommands(EventLoop& loop) : loop_(loop) {
  for (Kind& kind : kinds_) kind.command = std::make_unique<command::Command>(loop);
}

void NodeCommands::run(NodeEvent event, const NodeChange& change, const config::Config& config,
                       Ended ended) {
  const auto later = [&](Status status) {
    if (ended) loop_.defer([done = std::move(ended), status = std::move(status)] { done(status); });
  };
  const NodeCommand configured = node_command(config, event);
  if (configured.line.empty()) return later({});
  const std::string title = fmt::format("{} for node {}", configured.name, change.node);
  // A follow command stops the standby on purpose, and may have created a slot that this one drops.
  const Kind& follow = of(NodeEvent::Follow);
  if (event == NodeEvent::StandbyLost && follow.command->running() && follow.node == change.node) {
    log::info("{} is not run, because follow_primary_command is running for that node", title);
    return later({});
  }
  auto line = command::expand(configured.line, node_placeholders(config, change));
  if (!line) {
    log::error("{} is not run: {}", title, line.error().message);
    return later(fail(failed(line.error().message)));
  }
  Kind& kind = of(event);
  if (kind.waiting.size() >= kMostWaiting) {
    log::error("{} is not run: {} commands are already queued", title, kMostWaiting);
    return later(fail(failed("too many commands are queued")));
  }
  command::Order order{
      .line = std::move(*line), .limit = configured.limit, .on_line = into_log(title)};
  kind.waiting.push_back({title, std::move(order), std::move(ended), change.node});
  next(kind);
}

void NodeCommands::next(Kind& kind) {
  if (kind.waiting.empty() || kind.command->running()) return;
  // The new primary can be writable before the command that promotes it has ended.
  const bool promotes = of(NodeEvent::PrimaryLost).command->running();
  if (promotes && &kind == &of(NodeEvent::Follow)) return;
  Run run = std::move(kind.waiting.front());
  kind.waiting.pop_front();
  kind.node = run.node;
  log::info("running {}", run.title); // the command line can contain a password
  kind.command->run(
      std::move(run.order), [this, &kind, title = run.title,
                             ended = std::move(run.ended)](const command::Outcome& outcome) {
        if (outcome.ok())
          log::info("{} finished with exit code 0", title);
        else
          log::error("{} {}", title, outcome.problem);
        // Later: what is told may ask for the next command, and this one still stands
        // on the stack.
        loop_.defer([this, &kind, ended, problem = outcome.problem] {
          next(kind);
          next(of(NodeEvent::Follow));
          if (ended) ended(problem.empty() ? Status{} : fail(failed("the command " + problem)));
        });
      });
}

} // namespace weir::cluster
