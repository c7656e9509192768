#include "cluster/status_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/io/files.h"
#include "common/base/log.h"
#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir::cluster {
namespace {

constexpr std::string_view kServers = "# servers:";
constexpr std::string_view kFenced = "# overtaken:";
constexpr std::string_view kOutdated = "# outdated:";
constexpr std::string_view kPrimary = "# primary:";
constexpr std::string_view kStreaming = "# streaming:";
constexpr std::string_view kStartedLine = "# started:";
constexpr std::string_view kConfirmedLine = "# confirmed:";
constexpr std::string_view kReplicatedLine = "# replicated:";
constexpr std::string_view kSlotsLine = "# slots:";
constexpr std::string_view kHolderLine = "# holder:";
constexpr std::string_view kOwnListLine = "# own-list: ";
constexpr std::string_view kPauseLine = "# pause:";
constexpr std::string_view kDrainLine = "# drain:";
constexpr std::string_view kSynchronousLine = "# synchronous:";
constexpr std::size_t kMostBytes = 65536;

std::vector<std::string_view> words_behind(std::string_view name, std::string_view text) {
  std::vector<std::string_view> words;
  for (const std::string_view line : text_lines(text)) {
    if (line.starts_with(name)) words = split_fields(line.substr(name.size()), ' ');
  }
  std::erase(words, "");
  return words;
}

// 0 if there is none.
template <typename Number> Number number_behind(std::string_view name, std::string_view text) {
  const std::vector<std::string_view> words = words_behind(name, text);
  return words.empty() ? 0 : parse_number<Number>(words[0]).value_or(0);
}

std::vector<std::string_view> servers_in(std::string_view text) {
  std::vector<std::string_view> servers;
  for (const std::string_view line : text_lines(text)) {
    if (line.starts_with(kServers) && line.size() > kServers.size() + 1)
      servers = split_fields(line.substr(kServers.size() + 1), ' ');
  }
  return servers;
}

// Where the file tells of the server that has the number ID now, which may have had another one.
// Behind all lines: nowhere.
std::size_t line_of(const std::vector<std::string_view>& servers,
                    const std::vector<config::BackendConfig>& backends, std::size_t id) {
  if (servers.empty()) return id;
  const std::string server = fmt::format("{}:{}", backends[id].hostname, backends[id].port);
  if (id < servers.size() && servers[id] == server) return id;
  const auto it = std::find(servers.begin(), servers.end(), server);
  return it != servers.end() ? static_cast<std::size_t>(it - servers.begin())
                             : std::string_view::npos;
}

// The nodes whose lines are listed behind `name`.
std::vector<int> nodes_behind(std::string_view name, std::string_view text,
                              const std::vector<config::BackendConfig>& backends) {
  const std::vector<std::string_view> named = words_behind(name, text);
  const std::vector<std::string_view> servers = servers_in(text);
  std::vector<int> nodes;
  for (std::size_t id = 0; id < backends.size(); ++id) {
    const std::string line = std::to_string(line_of(servers, backends, id));
    if (backends[id].port != 0 && std::ranges::count(named, line) > 0)
      nodes.push_back(static_cast<int>(id));
  }
  return nodes;
}

} // namespace

std::string status_text(const shmem::NodeView& view) {
  const auto used = [](const shmem::Node& node) {
    return node.status != shmem::NodeStatus::Unused;
  };
  const auto detached = [](const shmem::Node& node) { return node.detached(); };
  const auto* const end = view.nodes.begin() + std::clamp<int>(view.count, 0, shmem::kMaxNodes);
  const bool any_left = std::any_of(view.nodes.begin(), end, [&](const shmem::Node& node) {
    return used(node) && !detached(node);
  });
  std::string lines;
  std::string servers(kServers);
  std::string fenced;
  std::string outdated;
  std::string drains;
  for (const auto* node = view.nodes.begin(); node != end; ++node) {
    lines += !used(*node) ? "unused\n" : detached(*node) && any_left ? "down\n" : "up\n";
    if (node->fenced()) fenced += fmt::format(" {}", node - view.nodes.begin());
    if (node->overtaken()) outdated += fmt::format(" {}", node - view.nodes.begin());
    if (node->drain.stamp != 0)
      drains += fmt::format(" {}:{}", node - view.nodes.begin(), node->drain.stamp);
    servers += ' ' + (used(*node) ? server_name(*node) : std::string("-"));
  }
  return lines + servers + '\n' +
         (fenced.empty() ? std::string() : std::string(kFenced) + fenced + '\n') +
         (outdated.empty() ? std::string() : std::string(kOutdated) + outdated + '\n') +
         (drains.empty() ? std::string() : std::string(kDrainLine) + drains + '\n');
}

std::vector<std::int64_t> drain_stamps_in(std::string_view text,
                                          const std::vector<config::BackendConfig>& backends) {
  const std::vector<std::string_view> words = words_behind(kDrainLine, text);
  const std::vector<std::string_view> servers = servers_in(text);
  std::vector<std::int64_t> stamps(backends.size());
  for (std::size_t id = 0; id < backends.size(); ++id) {
    const std::string prefix = fmt::format("{}:", line_of(servers, backends, id));
    for (const std::string_view word : words) {
      if (!word.starts_with(prefix)) continue;
      const auto stamp =
          number_between<std::int64_t>(word.substr(prefix.size()), 1, INT64_MAX / 2 - 1);
      if (stamp) stamps[id] = *stamp;
    }
  }
  return stamps;
}

std::vector<int> outdated_in(std::string_view text,
                             const std::vector<config::BackendConfig>& backends) {
  return nodes_behind(kOutdated, text, backends);
}

std::vector<int> fenced_in(std::string_view text,
                           const std::vector<config::BackendConfig>& backends) {
  std::vector<int> fenced;
  std::ranges::set_intersection(detached_in(text, backends), nodes_behind(kFenced, text, backends),
                                std::back_inserter(fenced));
  return fenced;
}

std::vector<int> detached_in(std::string_view text,
                             const std::vector<config::BackendConfig>& backends) {
  std::vector<std::string_view> states;
  const std::vector<std::string_view> servers = servers_in(text);
  for (const std::string_view line : text_lines(text)) {
    if (!line.starts_with('#')) states.push_back(without_trailing_blanks(line));
  }
  std::vector<int> detached;
  bool any_left = false;
  for (std::size_t id = 0; id < backends.size(); ++id) {
    if (backends[id].port == 0) continue;
    const std::size_t line = line_of(servers, backends, id);
    if (line < states.size() && states[line] == "down") {
      detached.push_back(static_cast<int>(id));
    } else {
      any_left = true;
    }
  }
  return any_left ? detached : std::vector<int>{};
}

std::string history_text(const std::optional<LastPrimary>& primary, std::int64_t pause_stamp) {
  std::string text;
  if (primary) {
    text = fmt::format("{} {} {} {} {}\n{}", kPrimary, primary->server, primary->timeline,
                       primary->system, primary->synchronous ? "sync" : "async", kStreaming);
    for (const std::string& standby : primary->standbys) text += ' ' + standby;
    text += '\n';
    if (primary->started_at != 0) text += fmt::format("{} {}\n", kStartedLine, primary->started_at);
    if (primary->confirmed_lsn != 0)
      text += fmt::format("{} {}\n", kConfirmedLine, primary->confirmed_lsn);
    if (primary->replicated_lsn != 0)
      text += fmt::format("{} {}\n", kReplicatedLine, primary->replicated_lsn);
    if (!primary->logical_slots.empty())
      text += fmt::format("{} {}\n", kSlotsLine, primary->logical_slots);
  }
  return pause_stamp == 0 ? text : fmt::format("{}{} {}\n", text, kPauseLine, pause_stamp);
}

std::optional<LastPrimary> last_primary_in(std::string_view text) {
  const std::vector<std::string_view> words = words_behind(kPrimary, text);
  if (words.size() < 4) return std::nullopt;
  const auto timeline = parse_number<std::uint32_t>(words[1]);
  const auto system = parse_number<std::uint64_t>(words[2]);
  if (!timeline || !system) return std::nullopt;
  LastPrimary last{std::string(words[0]), *timeline, *system, words[3] != "async", {}};
  for (const std::string_view standby : words_behind(kStreaming, text))
    last.standbys.emplace_back(standby);
  last.started_at = number_behind<std::int64_t>(kStartedLine, text);
  last.confirmed_lsn = number_behind<std::uint64_t>(kConfirmedLine, text);
  last.replicated_lsn = number_behind<std::uint64_t>(kReplicatedLine, text);
  last.logical_slots = fmt::format("{}", fmt::join(words_behind(kSlotsLine, text), " "));
  return last;
}

std::int64_t pause_stamp_in(std::string_view text) {
  return std::max<std::int64_t>(number_behind<std::int64_t>(kPauseLine, text), 0);
}

std::string holder_text(const std::string& holder) {
  return holder.empty() ? "" : fmt::format("{} {}\n", kHolderLine, holder);
}

std::string holder_in(std::string_view text) {
  return fmt::format("{}", fmt::join(words_behind(kHolderLine, text), " "));
}

std::string synchronous_text(const SynchronousRecord& record) {
  if (record == SynchronousRecord{}) return {};
  return fmt::format("{} {} {}\n", kSynchronousLine, record.local ? "local" : "shared",
                     set_text(record.set));
}

SynchronousRecord synchronous_in(std::string_view text) {
  const std::vector<std::string_view> words = words_behind(kSynchronousLine, text);
  if (words.empty()) return {};
  return {set_in(fmt::format("{}", fmt::join(words.begin() + 1, words.end(), " "))),
          words[0] != "shared"};
}

std::string own_list_text(std::string list) {
  std::ranges::replace_if(
      list, [](char c) { return c == '\n' || c == '\r'; }, ' ');
  return list.empty() ? "" : fmt::format("{}{}\n", kOwnListLine, list);
}

std::string own_list_in(std::string_view text) {
  for (const std::string_view line : text_lines(text)) {
    if (line.starts_with(kOwnListLine)) return std::string(line.substr(kOwnListLine.size()));
  }
  return {};
}

bool may_describe(std::string_view text, const std::vector<config::BackendConfig>& backends) {
  const std::vector<std::string_view> servers = servers_in(text);
  for (std::size_t id = 0; id < backends.size(); ++id) {
    if (line_of(servers, backends, id) != std::string_view::npos) return true;
  }
  return false;
}

std::string StatusFile::read() {
  last_ = read_text(path_).substr(0, kMostBytes);
  return last_;
}

bool StatusFile::write(const std::string& text) {
  const auto has = [&text](std::string_view part) { return text.find(part) != std::string::npos; };
  constexpr std::string_view kWorthAFile[] = {"down\n",   kOutdated,  kPrimary,
                                              kPauseLine, kDrainLine, kSynchronousLine};
  if (text == last_ || (last_.empty() && std::ranges::none_of(kWorthAFile, has))) return true;
  const std::error_code error = replace_file(path_, text);
  if (!error) {
    last_ = text;
    failed_ = false;
    return true;
  }
  if (!failed_)
    log::warning("could not write the status file \"{}\": {}; detached "
                 "nodes will not stay detached after a restart",
                 path_, error.message());
  failed_ = true;
  return false;
}

} // namespace weir::cluster
