// Chooses the log file by logfile or logging_collector, and rotates it.
#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <string>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::parent {

enum class Rotation : std::uint8_t { None, ByAge, BySize };

// Times are seconds since 1970 in local time. Pure.
Rotation due_rotation(const config::Config& config, std::int64_t opened, std::int64_t now,
                      std::int64_t bytes);
// The directory of the log file; empty if none is configured. Pure.
std::string log_directory(const config::Config& config);
// The file to start at `now`; empty if none is configured. Pure.
std::string log_path(const config::Config& config, const std::tm& now);

class LogRotation {
public:
  // `changed` must make the other processes reopen the file.
  explicit LogRotation(std::function<void()> changed) : changed_(std::move(changed)) {}

  // Fails if logfile cannot be opened. For logging_collector that is a warning, because files
  // written for Pgpool-II name directories that pgweir's user may not be able to write.
  Status start(const config::Config& config);
  // SIGUSR1: reopens logfile, or starts the collector's next file.
  void rotate(const config::Config& config);
  void reloaded(const config::Config& config);
  // Call once a second.
  void check(const config::Config& config);

private:
  Status open(const config::Config& config, bool truncate);
  void open_or_warn(const config::Config& config, bool truncate);

  std::function<void()> changed_;
  std::string pattern_; // of the collector's last attempt
  std::string path_;
  std::string warning_; // of the last attempt; automatic retries do not repeat it
  std::int64_t opened_ = 0;
};

} // namespace weir::parent
