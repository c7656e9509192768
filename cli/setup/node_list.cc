// "pgweir add-node" and "pgweir remove-node".
#include <fmt/ranges.h>

#include <algorithm>

#include "cli/init_rejoin.h"
#include "cli/rejoin/formats.h"
#include "cli/rejoin/report.h"
#include "cli/setup/commands.h"
#include "cluster/conninfo.h"
#include "common/base/text_lines.h"
#include "common/config/database_route.h"
#include "common/config/loader.h"
#include "parent/reloader.h"
#include "watchdog/surroundings.h"

namespace weir::setup {
namespace {

using rejoin::Address;

// The parameter that a line sets.
std::string_view parameter_of(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
  return line.substr(0, line.find_first_of(" \t="));
}

bool is_of_node(std::string_view line, std::size_t id) {
  const std::string_view name = parameter_of(line);
  const std::string_view number = name.substr(name.find_last_not_of("0123456789") + 1);
  const bool is_per_node = name.starts_with("backend_") || name.starts_with("health_check_") ||
                           name.starts_with("connect_timeout");
  return is_per_node && number == std::to_string(id);
}

// The configuration, with `text` as its main file.
Result<std::shared_ptr<const config::Config>> load_text(const fs::path& file,
                                                        const std::string& text) {
  config::LoadRequest request;
  request.path = file;
  const config::LoadOutcome loaded = config::load_with(request, [&](const std::string& path) {
    return path == request.path ? Result<std::string>(text) : config::read_file(path);
  });
  if (loaded.config == nullptr)
    return rejoin::refusal(parent::conf_error_text(loaded.errors.at(0)));
  return loaded.config;
}

std::string with_servers(std::string_view old_text, rejoin::Settings conninfo,
                         const std::vector<Address>& servers) {
  std::vector<std::string> hosts;
  std::vector<std::string> ports;
  for (const Address& server : servers) {
    hosts.push_back(server.host);
    ports.push_back(server.port);
  }
  conninfo["host"] = fmt::format("{}", fmt::join(hosts, ","));
  conninfo["port"] = fmt::format("{}", fmt::join(ports, ","));
  std::string text;
  for (const std::string_view line : text_lines(old_text)) {
    if (line.starts_with('#')) text += fmt::format("{}\n", line);
  }
  for (const auto& [keyword, value] : conninfo)
    text += fmt::format("{}={}\n", keyword, cluster::conninfo_value(value));
  return text;
}

enum class Edit : std::uint8_t { Add, Remove };

// Writes `text` as the configuration, and makes the same edit in rejoin.conf.
Status write_nodes(const fs::path& file, const std::string& text, const Address& node, Edit edit) {
  std::vector<FileChange> changes{{file, text, private_permissions(file)}};
  if (const fs::path path = file.parent_path() / cli::kRejoinFile; fs::exists(path)) {
    const std::string old_text = read_existing(path);
    const auto conninfo = rejoin::parse_conninfo(old_text);
    auto servers = conninfo ? rejoin::addresses_in(*conninfo) : fail(conninfo.error());
    if (!servers) return rejoin::refusal(path.string() + ": " + servers.error().message);
    const std::size_t removed = std::erase_if(*servers, [&node](const Address& one) {
      return one.host == node.host && one.port == node.port;
    });
    if (edit == Edit::Add) servers->push_back(node);
    if (conninfo->contains("hostaddr") || (edit == Edit::Remove && removed == 0)) {
      rejoin::say("{} names the servers differently: edit it yourself.", path.string());
    } else {
      changes.emplace_back(path, with_servers(old_text, *conninfo, *servers),
                           private_permissions(path));
    }
  }
  WEIR_TRY(review(changes, true));
  for (const FileChange& change : changes) change.apply();
  rejoin::say(
      "Next, copy the files to the other machines with pgweir export, and reload the proxies.");
  return {};
}

} // namespace

Status add_node(const Options& options) {
  const fs::path file = fs::absolute(options.config_file);
  const std::string old_text = read_existing(file);
  const auto config = load_text(file, old_text);
  if (!config) return fail(config.error());
  std::vector<Address> listed;
  for (const config::BackendConfig& backend : (*config)->backends)
    listed.push_back({backend.hostname, std::to_string(backend.port)});
  const Address node = rejoin::parse_address(options.node, {});
  const std::uint64_t port = rejoin::number_in(node.port); // loading checks its range
  if (!watchdog::is_host(node.host) || port == 0 || std::to_string(port) != node.port)
    return rejoin::refusal("the address must be HOST, HOST:PORT or [HOST]:PORT");
  for (std::size_t id = 0; id < listed.size(); ++id) {
    if (listed[id].host == node.host && listed[id].port == node.port)
      return rejoin::refusal(fmt::format("that server is already node {}", id));
  }
  // At the end of the file, the lines could fall into a section.
  std::size_t end = 0;
  for (const std::string_view line : text_lines(old_text)) {
    if (parameter_of(line).starts_with("backend_"))
      end = std::min(old_text.find('\n', static_cast<std::size_t>(line.data() - old_text.data())),
                     old_text.size());
  }
  if (end == 0) return rejoin::refusal(file.string() + " has no backend_hostname lines to add to");
  std::string text = old_text;
  text.insert(
      end,
      fmt::format("\nbackend_hostname{0} = '{1}'\nbackend_port{0} = {2}\nbackend_weight{0} = 1",
                  listed.size(), node.host, node.port));
  if (const auto checked = load_text(file, text); !checked) return fail(checked.error());
  rejoin::say("Node {} is {} port {}.", listed.size(), node.host, node.port);
  return write_nodes(file, text, node, Edit::Add);
}

Status remove_node(const Options& options) {
  const fs::path file = fs::absolute(options.config_file);
  const std::string old_text = read_existing(file);
  const auto config = load_text(file, old_text);
  if (!config) return fail(config.error());
  const std::size_t id = options.node_id;
  const auto has_it = [id](const config::Config& one) {
    return id < one.backends.size() && one.backends[id].port != 0;
  };
  if (!has_it(**config)) return rejoin::refusal(fmt::format("there is no node {}", id));
  std::string text;
  for (const std::string_view line : text_lines(old_text)) {
    if (!is_of_node(line, id)) text += fmt::format("{}\n", line);
  }
  const auto checked = load_text(file, text);
  if (!checked) return fail(checked.error());
  if (has_it(**checked))
    return rejoin::refusal(fmt::format("node {} is set in an included file: remove it there", id));
  if (!config::has_nodes(**checked)) return rejoin::refusal("the last node cannot be removed");
  const config::BackendConfig& node = (*config)->backends[id];
  rejoin::say("Node {} was {} port {}.", id, node.hostname, node.port);
  return write_nodes(file, text, {node.hostname, std::to_string(node.port)}, Edit::Remove);
}

} // namespace weir::setup
