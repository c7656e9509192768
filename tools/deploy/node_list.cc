// "pgweir add-node", "pgweir remove-node" and "pgweir replace-member".
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/algorithm/string/split.hpp>

#include "cluster/standbys/conninfo.h"
#include "cluster/status_file.h"
#include "common/base/address.h"
#include "common/base/text_lines.h"
#include "common/config/database_route.h"
#include "common/config/loader.h"
#include "common/config/topology.h"
#include "parent/state_directory.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/member_certificate.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

using rejoin::Address;

constexpr std::string_view kCopyAndReload =
    "Next, copy the files to any other machines with pgweir export, and reload.";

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
  const config::LoadRequest request{file, {}, {}};
  const config::LoadOutcome loaded = config::load_with(request, [&](const std::string& path) {
    return path == request.path ? Result<std::string>(text) : config::read_file(path);
  });
  if (loaded.config == nullptr)
    return rejoin::refusal(config::conf_error_text(loaded.errors.at(0)));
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

// The rows of a SHOW command, split at commas. Empty if pgweir does not answer.
std::vector<std::vector<std::string>> console_rows(const config::Config& config,
                                                   const std::string& command) {
  // In another process, because root becomes pgweir's user for good to reach the console.
  const rejoin::Finished shown =
      rejoin::run_program({.argv = {fs::read_symlink("/proc/self/exe"), "-f", config.file,
                                    "console", "--csv", command}});
  std::vector<std::vector<std::string>> rows;
  if (!shown.ok) return rows;
  for (const std::string_view line : text_lines(shown.output))
    boost::split(rows.emplace_back(), line, [](char c) { return c == ','; });
  return rows;
}

// By the running pgweir, or else by what it has stored.
bool is_primary_node(const config::Config& config, std::size_t id) {
  constexpr std::size_t kRole = 6;
  for (const auto& row : console_rows(config, "SHOW POOL_NODES")) {
    if (row.size() > kRole && row[kRole] == "primary") return row[0] == std::to_string(id);
  }
  const auto last = cluster::last_primary_in(stored_status(config));
  const config::BackendConfig& node = config.backends.at(id);
  return last && last->server == fmt::format("{}:{}", node.hostname, node.port);
}

Status check_replacement(const config::Config& config, std::size_t id, const std::string& host) {
  constexpr std::size_t kState = 4;
  if (id >= config.pgweirs.size()) return rejoin::refusal(fmt::format("there is no member {}", id));
  if (!is_host(host) || host == config.delegate_ip)
    return rejoin::refusal("the host must be the machine's own name or address, without a port");
  if (host != config.pgweirs[id].hostname &&
      std::ranges::count(config.pgweirs, host, &config::PgweirConfig::hostname) > 0)
    return rejoin::refusal("that host is another member");
  if (config::read_own_id(config) == static_cast<int>(id))
    return rejoin::refusal(fmt::format("member {} is this machine", id),
                           "Run the command on a member that stays.");
  for (const auto& row : console_rows(config, "SHOW POOL_WATCHDOG")) {
    if (row.size() <= kState || row[0] != std::to_string(id)) continue;
    if (row[kState] == "LEADER" || row[kState] == "STANDBY")
      return rejoin::refusal(fmt::format("member {} is running", id), "Stop it first.");
  }
  return {};
}

enum class Edit : std::uint8_t { Add, Remove };

// Writes `text` as the configuration, and makes the same edit in rejoin.conf.
Status write_nodes(const fs::path& file, const std::string& text, const Address& node, Edit edit) {
  std::vector<FileChange> changes{{file, text, private_permissions(file)}};
  if (const fs::path path = file.parent_path() / tools::kRejoinFile; fs::exists(path)) {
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
  if (edit == Edit::Remove) rejoin::say("Drain the node before you reload.");
  rejoin::say(kCopyAndReload);
  return {};
}

} // namespace

std::string stored_status(const config::Config& config) {
  return read_text(
      cli::default_state_directory(config).value_or(config.resolve_path(config.work_dir)) /
      "pgpool_status");
}

Status add_node(const Options& options) {
  const fs::path file = fs::absolute(options.config_file);
  const std::string old_text = read_existing(file);
  const auto config = load_text(file, old_text);
  if (!config) return fail(config.error());
  const std::vector<config::BackendConfig>& listed = (*config)->backends;
  const Address node = rejoin::parse_address(options.node, {});
  const std::uint64_t port = rejoin::number_in(node.port); // loading checks its range
  if (!is_host(node.host) || port == 0 || std::to_string(port) != node.port)
    return rejoin::refusal("the address must be HOST, HOST:PORT or [HOST]:PORT");
  for (std::size_t id = 0; id < listed.size(); ++id) {
    if (listed[id].hostname == node.host && std::to_string(listed[id].port) == node.port)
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
  WEIR_TRY(load_text(file, text));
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
  if (!options.force && is_primary_node(**config, id))
    return rejoin::refusal(
        fmt::format("node {} is the primary, so nothing was changed", id),
        "Run SWITCHOVER on the console first. If this proxy is stopped and the primary has changed since, give --force.");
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

Status replace_member(const Options& options) {
  const fs::path file = fs::absolute(options.config_file);
  const std::string old_text = read_existing(file);
  const auto config = load_text(file, old_text);
  if (!config) return fail(config.error());
  const std::size_t id = options.node_id;
  const std::string& host = options.node;
  WEIR_TRY(check_replacement(**config, id, host));
  const std::string parameter = fmt::format("hostname{}", id);
  std::string text;
  for (const std::string_view line : text_lines(old_text))
    text += parameter_of(line) == parameter ? fmt::format("{} = '{}'\n", parameter, host)
                                            : fmt::format("{}\n", line);
  const auto checked = load_text(file, text);
  if (!checked) return fail(checked.error());
  if ((*checked)->pgweirs.at(id).hostname != host)
    return rejoin::refusal(
        fmt::format("{} does not set {}: change it yourself", file.string(), parameter));
  std::vector<FileChange> changes =
      reissue_certificate(**config, (*config)->pgweirs[id].hostname, host);
  changes.emplace_back(file, text, private_permissions(file));
  WEIR_TRY(review(changes, true));
  for (const FileChange& change : changes) change.apply();
  if (std::ranges::count(members_missing_in_certificate(**checked), host) > 0)
    rejoin::say(
        "The certificate does not name {}, and pgweir does not have the key of its CA. It stays valid for the virtual IP.",
        host);
  rejoin::say(kCopyAndReload);
  return {};
}

} // namespace weir::deploy
