// What external commands print goes into the log, line by line, as far as it is bearable.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace weir::cluster {

// For command::Order::on_line. NAME stands before each line.
std::function<void(std::string_view)> into_log(std::string name);

} // namespace weir::cluster
