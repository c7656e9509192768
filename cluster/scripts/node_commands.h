// The operator's commands for what happens to nodes: failover_command and its two special forms,
// failback_command and follow_primary_command. They run in the background, those for one kind of
// event one after the other; what they print and how they end is logged. What they have done only
// the servers tell.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/scripts/node_events.h"
#include "common/base/io/event_loop.h"
#include "common/base/result.h"
#include "common/command/command.h"
#include "common/command/placeholders.h"
#include "common/config/config.h"

namespace weir::cluster {

struct NodeCommand {
  std::string_view name; // of the parameter
  std::string line;      // as it is configured; empty: there is none
  Milliseconds limit{0};
};
// Pure.
NodeCommand node_command(const config::Config& config, NodeEvent event);
// Pgpool-II's letters. Pure.
std::vector<command::Placeholder> node_placeholders(const config::Config& config,
                                                    const NodeChange& change);

// For command::Order::on_line: logs the first lines of the output, each after `name`.
std::function<void(std::string_view)> into_log(std::string name);

class NodeCommands {
public:
  // An error: it could not run, failed, or was killed.
  using Ended = std::function<void(Status)>;
  explicit NodeCommands(EventLoop& loop);

  // Whether there is a command for EVENT.
  static bool has(const config::Config& config, NodeEvent event) {
    return !node_command(config, event).line.empty();
  }
  // Runs it, if there is one; ENDED is called later, once, in any case.
  void run(NodeEvent event, const NodeChange& change, const config::Config& config,
           Ended ended = {});

  bool is_running() const {
    return std::ranges::any_of(
        kinds_, [](const Kind& kind) { return kind.command->running() || !kind.waiting.empty(); });
  }

private:
  struct Run {
    std::string title;
    command::Order order;
    Ended ended;
    int node = -1;
  };
  struct Kind {
    std::unique_ptr<command::Command> command;
    std::deque<Run> waiting;
    int node = -1; // of the command that was started last
  };
  Kind& of(NodeEvent event) { return kinds_.at(static_cast<std::size_t>(event)); }
  void next(Kind& kind);

  EventLoop& loop_;
  std::array<Kind, 4> kinds_; // by NodeEvent
};

} // namespace weir::cluster
