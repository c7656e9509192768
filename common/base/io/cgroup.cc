#include "common/base/io/cgroup.h"

#include "common/base/text_lines.h"

namespace weir {

std::vector<std::string> cgroup_directories(std::string_view memberships,
                                            const std::string& controller) {
  std::vector<std::string> directories;
  for (std::string_view path : text_lines(memberships)) { // ID:CONTROLLERS:PATH
    take_until(path, ':');
    const std::string_view controllers = take_until(path, ':');
    const bool is_v2 = controllers.empty();
    const bool applies =
        is_v2 || std::ranges::count(split_fields(controllers, ','), controller) > 0;
    if (!applies || !path.starts_with('/')) continue;
    const std::string mount = is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/" + controller;
    for (; path.size() > 1; path = path.substr(0, path.rfind('/')))
      directories.push_back(mount + std::string(path));
    directories.push_back(mount);
  }
  return directories;
}

} // namespace weir
