#include "parent/file_watcher.h"

#include <fmt/ranges.h>
#include <sys/stat.h>

#include <utility>

#include "common/base/log.h"

namespace weir::parent {
namespace {

using Paths = std::vector<std::string>;

// A bad file must not hold back the others. A key is valid only together with its certificate.
std::vector<Paths> groups_to_try(const Paths& changed) {
  constexpr std::size_t kMostToCombine = 8;
  if (changed.empty()) return {};
  std::vector<Paths> groups{changed};
  for (std::size_t i = 0; i < std::min(changed.size(), kMostToCombine); ++i) {
    groups.push_back({changed[i]});
    for (std::size_t j = 0; j < i; ++j) groups.push_back({changed[j], changed[i]});
  }
  return groups;
}

} // namespace

void FileWatcher::tick(const config::Config& config, std::uint64_t generation, Reloader& reloader) {
  if (!config.reload_security_files) return refusal_.clear();
  if (reloader.is_loading()) return;
  if (std::exchange(generation_, generation) != generation) {
    stamps_.clear();
    for (const auto& [path, text] : reloader.security_files()) stamps_[path] = {};
    needs_comparison_ = true;
  }
  if (update_stamps()) {
    needs_comparison_ = true;
  } else if (std::exchange(needs_comparison_, false)) {
    apply_changes(reloader);
  }
}

// Returns whether one has changed.
bool FileWatcher::update_stamps() {
  bool has_changed = false;
  for (auto& [path, stamp] : stamps_) {
    struct stat file {};
    ::stat(path.c_str(), &file); // a missing file has zeros
    const Stamp now{static_cast<std::int64_t>(file.st_ino), file.st_size, file.st_ctim.tv_sec,
                    file.st_ctim.tv_nsec};
    has_changed |= std::exchange(stamp, now) != now;
  }
  return has_changed;
}

void FileWatcher::apply_changes(Reloader& reloader) {
  refusal_.clear();
  Paths changed;
  for (const auto& [path, accepted] : reloader.security_files()) {
    const Result<std::string> text = config::read_file(path);
    if (text == accepted) continue;
    // A reload accepts a missing or empty password file, which would lock out every user.
    if (text && !text->empty()) {
      changed.push_back(path);
    } else {
      refusal_ = fmt::format("{}: {}", path, text ? "the file is empty" : text.error().message);
    }
  }
  for (const Paths& group : groups_to_try(changed)) {
    const Status applied = reloader.reread(group);
    // That starts a new generation, in which the remaining files are compared again.
    if (applied) return log::info("applied the changed files {}", fmt::join(group, ", "));
    if (refusal_.empty()) refusal_ = applied.error().one_line();
  }
}

} // namespace weir::parent
