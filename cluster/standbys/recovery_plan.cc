#include "cluster/standbys/recovery_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>

#include "common/base/sql_literal.h"
#include "common/command/placeholders.h"

namespace weir::cluster {
namespace {

constexpr std::size_t kMostArguments = 7;

RecoveryPlace place(const config::Config& config, int id) {
  const config::BackendConfig& backend = config.backends.at(static_cast<std::size_t>(id));
  const bool local = backend.hostname.empty() || backend.hostname.front() == '/';
  return {id, local ? "localhost" : backend.hostname, backend.port, backend.data_directory};
}

// The extension puts them between double quotes of a shell and changes nothing.
bool fits_extension(std::string_view text) {
  return text.find_first_of("\"$`\\\n") == std::string_view::npos;
}

std::array<std::string, kMostArguments> arguments(const std::string& first,
                                                  const RecoveryOrder& order) {
  return {first,
          order.target.host,
          order.target.folder,
          std::to_string(order.primary.port),
          std::to_string(order.target.id),
          std::to_string(order.target.port),
          order.primary.host};
}

} // namespace

std::string recovery_obstacle(const config::Config& config, const shmem::NodeView& view, int id) {
  const shmem::Node& node = view.at(id);
  if (config.backend_clustering_mode != "streaming_replication")
    return "online recovery requires backend_clustering_mode = streaming_replication";
  if (id == view.primary) return "primary server cannot be recovered by online recovery.";
  if (node.usable() && !node.not_following())
    return fmt::format("node {} is in use: detach it first", id);
  if (view.primary < 0) return "there is no primary to copy the data from";
  if (config.recovery_1st_stage_command.empty())
    return "recovery_1st_stage_command is not set; set it to the script that copies the data, "
           "or run \"pgweir rejoin\" on the node's machine";
  for (const int each : {id, view.primary}) {
    const std::string& folder = config.backends.at(static_cast<std::size_t>(each)).data_directory;
    if (folder.empty()) return fmt::format("backend_data_directory{} is not set", each);
    if (!fits_extension(folder))
      return fmt::format(
          "backend_data_directory{} contains a character that cannot be passed to a script", each);
  }
  const RecoveryOrder order = recovery_order(config, view, id);
  if (order.target.host == order.primary.host && order.target.folder == order.primary.folder) {
    return fmt::format("backend_data_directory{} is the data directory of the primary, node {}", id,
                       view.primary);
  }
  return {};
}

RecoveryOrder recovery_order(const config::Config& config, const shmem::NodeView& view, int node) {
  return {place(config, view.primary), place(config, node), config.recovery_1st_stage_command,
          config.recovery_2nd_stage_command};
}

std::string stage_statement(const RecoveryExtension& extension, const std::string& script,
                            const RecoveryOrder& order) {
  const auto values = arguments(script, order);
  std::string sql =
      fmt::format("SET LOCAL statement_timeout TO 0; SELECT {}.pgpool_recovery(", extension.schema);
  for (std::size_t i = 0;
       i < std::min(values.size(), static_cast<std::size_t>(extension.arguments)); ++i) {
    const bool number = i == 4; // the node's id
    sql += (i == 0 ? "" : ", ") + (number ? values[i] : sql_literal(values[i]));
  }
  return sql + ")";
}

std::string start_statement(const RecoveryExtension& extension, const RecoveryOrder& order) {
  return fmt::format("SET LOCAL statement_timeout TO 0; SELECT {}.pgpool_remote_start({}, {})",
                     extension.schema, sql_literal(order.target.host),
                     sql_literal(order.target.folder));
}

std::string stage_command(const std::string& script, const RecoveryOrder& order) {
  std::string line = command::quoted(script);
  for (const std::string& value : arguments(order.primary.folder, order))
    line += ' ' + command::quoted(value);
  return line;
}

std::string start_command(const std::string& script, const RecoveryOrder& order) {
  return fmt::format("{} {} {}", command::quoted(script), command::quoted(order.target.host),
                     command::quoted(order.target.folder));
}

RecoveryState next_state(RecoveryState state, const RecoveryOrder& order) {
  switch (state) {
  case RecoveryState::Idle: return RecoveryState::Asking;
  case RecoveryState::Asking: return RecoveryState::FirstStage;
  case RecoveryState::FirstStage:
    return order.second_stage.empty() ? RecoveryState::Starting : RecoveryState::SecondStage;
  case RecoveryState::SecondStage: return RecoveryState::Starting;
  case RecoveryState::Starting: return RecoveryState::Waiting;
  case RecoveryState::Waiting: return RecoveryState::Idle;
  }
  return RecoveryState::Idle;
}

std::string recovery_text(RecoveryState state, const RecoveryOrder& order) {
  switch (state) {
  case RecoveryState::Idle: return {};
  case RecoveryState::Asking:
    return fmt::format(
        "it is being recovered: checking for the extension pgpool_recovery on node {}",
        order.primary.id);
  case RecoveryState::FirstStage:
    return fmt::format("it is being recovered: running {} to copy node {}", order.first_stage,
                       order.primary.id);
  case RecoveryState::SecondStage:
    return fmt::format("it is being recovered: running {}, the second stage", order.second_stage);
  case RecoveryState::Starting: return "it is being recovered: starting the server";
  case RecoveryState::Waiting:
    return fmt::format("it is being recovered: waiting for it to stream from node {}",
                       order.primary.id);
  }
  return {};
}

std::optional<std::string> look_at_recovery(RecoveryState state, const RecoveryOrder& order,
                                            const shmem::NodeView& view,
                                            const shmem::Observation& seen,
                                            std::int64_t waiting_since_ms, std::int64_t now_ms,
                                            std::int64_t limit_ms) {
  if (state == RecoveryState::Idle) return std::nullopt;
  const shmem::Node& node = view.at(order.target.id);
  const shmem::Node& primary = view.at(order.primary.id);
  if (order.target.id >= view.count || node.port != order.target.port)
    return "a reload has removed the node or changed its port";
  const bool fresh = state == RecoveryState::Waiting && seen.asked_at_ms > waiting_since_ms &&
                     seen.belief == shmem::Belief::Up;
  if (fresh && seen.in_recovery == 1 && !node.not_following() &&
      (seen.streams || seen.replication_state.view() == "streaming"))
    return "";
  if (node.admin == shmem::NodeAdmin::Ready) return "the node was attached during the recovery";
  if (view.primary >= 0 && view.primary != order.primary.id)
    return fmt::format("node {} became the primary during the recovery", view.primary);
  if (primary.status == shmem::NodeStatus::Down)
    return fmt::format("node {}, the primary, is down", order.primary.id);
  if (fresh && seen.in_recovery == 0)
    return "the server started as a primary; the recovery script must configure it as a standby";
  if (state != RecoveryState::Waiting || now_ms - waiting_since_ms < limit_ms) return std::nullopt;
  if (!fresh)
    return fmt::format("the server did not respond within {} s (recovery_timeout): {}",
                       limit_ms / 1000, seen.text.view());
  return fmt::format("the server is running, but did not start streaming "
                     "within {} s (recovery_timeout); see its log",
                     limit_ms / 1000);
}

} // namespace weir::cluster
