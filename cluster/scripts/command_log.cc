#include "cluster/scripts/command_log.h"

#include <utility>

#include "common/base/log.h"

namespace weir::cluster {
namespace {

constexpr int kMostLines = 200;

} // namespace

std::function<void(std::string_view)> into_log(std::string name) {
  return [name = std::move(name), lines = 0](std::string_view line) mutable {
    if (++lines > kMostLines) return;
    log::info("{}: {}", name, line);
    if (lines == kMostLines)
      log::info("{}: output after the first {} lines is not logged", name, kMostLines);
  };
}

} // namespace weir::cluster
