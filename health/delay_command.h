// replication_delay_source_cmd: a program that tells how far the standbys are behind, in place of
// asking the servers. It gets "host:port" of each standby in the order of the nodes, the primary
// left out, and prints as many numbers of milliseconds in the same order (whole or with a fraction;
// -1: that standby is down), separated by blanks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"

namespace weir::health {

// The configured nodes but PRIMARY. Pure.
std::vector<int> delay_command_nodes(const config::Config& config, int primary);
// For the shell: the command as it is configured, and the quoted arguments. Pure.
std::string delay_command_line(const config::Config& config, const std::vector<int>& nodes);
// Microseconds, one for each of COUNT nodes; -1: that one is not known. Nothing if OUTPUT does not
// hold as many words. What is no number, or is no time that can be, makes its own node unknown.
// Pure.
std::optional<std::vector<std::int64_t>> parse_delays(std::string_view output, std::size_t count);

} // namespace weir::health
