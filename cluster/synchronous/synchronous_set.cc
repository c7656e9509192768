#include "cluster/synchronous/synchronous_set.h"

#include <fmt/format.h>

#include <sstream>

namespace weir::cluster {

SynchronousMode synchronous_mode_of(std::string_view setting) {
  if (setting == "strict") return SynchronousMode::Strict;
  return setting == "on" ? SynchronousMode::On : SynchronousMode::Off;
}

std::string set_text(const SynchronousSet& set) {
  std::string text = fmt::format("{} {} ", set.version, set.timeline);
  for (const std::string& name : set.names) text += name + ' ';
  return text + ';';
}

SynchronousSet set_in(std::string_view text) {
  std::istringstream words{std::string(text)};
  SynchronousSet set;
  if (!(words >> set.version >> set.timeline) || set.version > INT64_MAX / 2) return {};
  std::string word;
  while (words >> word && is_plain_standby_name(word)) set.names.insert(word);
  if (word != ";" || set.timeline == 0) set.names.clear();
  return set;
}

} // namespace weir::cluster
