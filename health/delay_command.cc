#include "health/delay_command.h"

#include <fmt/format.h>

#include <cmath>
#include <sstream>
#include <utility>

#include "common/base/number.h"
#include "common/command/placeholders.h"

namespace weir::health {
namespace {

constexpr double kMostMilliseconds = 1e12; // some thirty years

std::int64_t microseconds_of(std::string_view word) {
  const double value = parse_number<double>(word).value_or(-1);
  if (!std::isfinite(value) || value < 0 || value > kMostMilliseconds) return -1;
  return static_cast<std::int64_t>(std::llround(value * 1000));
}

} // namespace

std::vector<int> delay_command_nodes(const config::Config& config, int primary) {
  std::vector<int> nodes;
  for (std::size_t id = 0; id < config.backends.size(); ++id) {
    if (config.backends[id].port != 0 && static_cast<int>(id) != primary)
      nodes.push_back(static_cast<int>(id));
  }
  return nodes;
}

std::string delay_command_line(const config::Config& config, const std::vector<int>& nodes) {
  std::string line = config.replication_delay_source_cmd;
  for (const int node : nodes) {
    const config::BackendConfig& backend = config.backends.at(static_cast<std::size_t>(node));
    line += ' ' + command::quoted(fmt::format("{}:{}", backend.hostname, backend.port));
  }
  return line;
}

std::optional<std::vector<std::int64_t>> parse_delays(std::string_view output, std::size_t count) {
  std::vector<std::int64_t> delays;
  std::istringstream words{std::string(output)};
  for (std::string word; words >> word;) delays.push_back(microseconds_of(word));
  return delays.size() == count ? std::optional(std::move(delays)) : std::nullopt;
}

} // namespace weir::health
