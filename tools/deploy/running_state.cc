#include "tools/deploy/running_state.h"

#include <boost/algorithm/string/split.hpp>

#include "common/base/text_lines.h"
#include "parent/state_directory.h"
#include "tools/rejoin/machine.h"

namespace weir::setup {

std::vector<std::vector<std::string>> console_rows(const config::Config& config,
                                                   const std::string& command) {
  // In another process, because root becomes pgweir's user for good to reach the console.
  const rejoin::Finished shown =
      rejoin::run_program({.argv = {std::filesystem::read_symlink("/proc/self/exe"), "-f",
                                    config.file, "console", "--csv", command}});
  std::vector<std::vector<std::string>> rows;
  if (!shown.ok) return rows;
  for (const std::string_view line : text_lines(shown.output))
    boost::split(rows.emplace_back(), line, [](char c) { return c == ','; });
  return rows;
}

std::string stored_status(const config::Config& config) {
  return rejoin::read_text(
      cli::default_state_directory(config).value_or(config.resolve_path(config.work_dir)) /
      "pgpool_status");
}

} // namespace weir::setup
