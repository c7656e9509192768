#include "parent/log_rotation.h"

#include <sys/stat.h>

#include <array>
#include <climits>
#include <filesystem>

#include "common/base/log.h"
#include "common/base/log_file.h"

namespace weir::parent {
namespace {

std::tm local_now() {
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  ::localtime_r(&now, &local);
  return local;
}

std::int64_t local_seconds(std::tm local) {
  return ::timegm(&local);
}

std::string collector_pattern(const config::Config& config) {
  return log_directory(config) + '/' + config.log_filename;
}

} // namespace

Rotation due_rotation(const config::Config& config, std::int64_t opened, std::int64_t now,
                      std::int64_t bytes) {
  if (!config.logging_collector) return Rotation::None;
  const std::int64_t age = config.log_rotation_age * 60;
  if (age > 0 && now / age > opened / age) return Rotation::ByAge;
  const bool full = config.log_rotation_size > 0 && bytes >= config.log_rotation_size * 1024;
  return full ? Rotation::BySize : Rotation::None;
}

std::string log_directory(const config::Config& config) {
  if (!config.logging_collector)
    return std::filesystem::path(config.resolve_path(config.logfile)).parent_path();
  return config.resolve_path(config.log_directory.empty() ? config.work_dir + "/log"
                                                          : config.log_directory);
}

std::string log_path(const config::Config& config, const std::tm& now) {
  if (!config.logging_collector) return config.resolve_path(config.logfile);
  const std::string pattern =
      config.log_filename.empty() ? "pgweir-%Y-%m-%d_%H%M%S.log" : config.log_filename;
  std::array<char, PATH_MAX> name{};
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
  const std::size_t size = std::strftime(name.data(), name.size(), pattern.c_str(), &now);
#pragma GCC diagnostic pop
  return log_directory(config) + '/' + std::string(name.data(), size);
}

Status LogRotation::start(const config::Config& config) {
  if (!config.logging_collector) return open(config, false);
  WEIR_TRY(log::select_file(""));
  open_or_warn(config, false);
  return {};
}

void LogRotation::rotate(const config::Config& config) {
  warning_.clear();
  open_or_warn(config, false);
}

void LogRotation::reloaded(const config::Config& config) {
  if (!config.logging_collector || pattern_ != collector_pattern(config) || !warning_.empty())
    rotate(config);
}

void LogRotation::check(const config::Config& config) {
  struct stat file {};
  if (::fstat(log::file_descriptor(), &file) != 0) return;
  if (!config.logging_collector) {
    // A rotation tool may send no signal, or ask for a reload that fails.
    struct stat named {};
    const bool is_renamed = ::stat(path_.c_str(), &named) != 0 || named.st_ino != file.st_ino;
    if (is_renamed && S_ISREG(file.st_mode)) open_or_warn(config, false);
    return;
  }
  const std::tm now = local_now();
  const Rotation due = due_rotation(config, opened_, local_seconds(now), file.st_size);
  // A pattern that gives the same name cannot rotate, and must not empty the current file.
  if (due != Rotation::None && log_path(config, now) != path_) {
    open_or_warn(config, due == Rotation::ByAge && config.log_truncate_on_rotation);
  } else if (due == Rotation::ByAge) {
    opened_ = local_seconds(now);
  }
}

Status LogRotation::open(const config::Config& config, bool truncate) {
  const std::tm now = local_now();
  pattern_ = collector_pattern(config);
  if (config.logging_collector)
    ::mkdir(log_directory(config).c_str(), 0750); // open() reports errors
  const std::string path = log_path(config, now);
  WEIR_TRY(log::select_file(path, static_cast<mode_t>(config.log_file_mode), truncate));
  path_ = path;
  opened_ = local_seconds(now);
  warning_.clear();
  changed_();
  return {};
}

void LogRotation::open_or_warn(const config::Config& config, bool truncate) {
  const Status opened = open(config, truncate);
  if (opened || !warning_.empty()) return;
  warning_ = opened.error().one_line();
  log::warning("{}; logging continues to the previous destination", warning_);
}

} // namespace weir::parent
