#include "watchdog/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/address.h"
#include "common/base/io/files.h"
#include "common/config/topology.h"
#include "watchdog/vip/vip.h"

namespace weir::watchdog {
namespace {

using std::chrono::seconds;

// True only if the two certainly conflict. LISTENED is an entry of listen_addresses.
bool shares_address(const std::string& listened, const std::string& of_etcd) {
  if (listened.empty()) return false;
  return listened == "*" || of_etcd == "0.0.0.0" || of_etcd == "::" || listened == of_etcd ||
         (listened == "localhost" && of_etcd == "127.0.0.1");
}

Status check_own_ports(const config::Config& config, const MemberSettings& member) {
  const std::int64_t wd_port = config.pgweirs.at(static_cast<std::size_t>(member.machine)).wd_port;
  const auto is_shared = [of_etcd = member_listen_address(member)](const std::string& listened) {
    return shares_address(listened, of_etcd);
  };
  for (const auto& [name, port, addresses] :
       {std::tuple("port", config.port, &config.listen_addresses),
        std::tuple("standby_port", config.standby_port, &config.listen_addresses),
        std::tuple("pcp_port", config.pcp_port, &config.pcp_listen_addresses)}) {
    if ((port == wd_port || port == wd_port + 1) && std::ranges::any_of(*addresses, is_shared)) {
      return invalid_setting(
          fmt::format("wd_port{} = {} conflicts with {} = {}", member.machine, wd_port, name, port),
          "etcd uses that port and the one above it.");
    }
  }
  return {};
}

Status check_external_store(const config::Config& config) {
  const auto store = read_external_store(config);
  if (!store) return fail(store.error());
  if (std::ranges::none_of(store->endpoints, &Endpoint::tls)) return {};
  if (config.wd_etcd_ca_file.empty())
    return invalid_setting("wd_etcd_endpoints uses https, but wd_etcd_ca_file is not set");
  if (const auto context = client_context(store->credentials); !context) {
    return invalid_setting(
        "wd_etcd_ca_file, wd_etcd_cert_file or wd_etcd_key_file is not usable: " +
        context.error().one_line());
  }
  return {};
}

} // namespace

LeaseTimes lease_times(const config::Config& config) {
  LeaseTimes times;
  if (config.sources.contains("wd_heartbeat_deadtime"))
    times.grace = std::max(seconds(config.wd_heartbeat_deadtime) - times.ttl, Milliseconds::zero());
  return times;
}

ParticipantSettings participant_settings(const config::Config& config, int self,
                                         std::string instance) {
  const config::PgweirConfig& own = config.pgweirs.at(static_cast<std::size_t>(self));
  ParticipantSettings made;
  made.self = self;
  made.keys.prefix =
      config.wd_etcd_prefix.ends_with('/') ? config.wd_etcd_prefix : config.wd_etcd_prefix + "/";
  made.keys.members = static_cast<int>(config.pgweirs.size());
  made.record.name = fmt::format("{}:{}", own.hostname, own.pgpool_port);
  made.record.host = own.hostname;
  made.record.port = static_cast<int>(own.pgpool_port);
  made.record.wd_port = static_cast<int>(own.wd_port);
  made.record.priority = static_cast<int>(config.wd_priority);
  made.instance = std::move(instance);
  made.times = lease_times(config);
  made.agreement = {config.failover_when_quorum_exists, config.failover_require_consensus,
                    config.allow_multiple_failover_requests_from_node};
  made.membership = {config.wd_remove_shutdown_nodes, seconds(config.wd_lost_node_removal_timeout),
                     seconds(config.wd_no_show_node_removal_timeout)};
  return made;
}

MemberSettings member_settings(const config::Config& config, int self) {
  MemberSettings made;
  made.machine = self;
  for (const config::PgweirConfig& pgweir : config.pgweirs)
    made.machines.push_back({pgweir.hostname, static_cast<int>(pgweir.wd_port)});
  made.folder = config.wd_etcd_directory.starts_with('/')
                    ? config.wd_etcd_directory
                    : config.resolve_path(config.work_dir) + "/" + config.wd_etcd_directory;
  made.authkey = config.wd_authkey;
  made.listen_address = config.wd_listen_address;
  made.grace = lease_times(config).grace;
  return made;
}

VipSettings vip_settings(const config::Config& config) {
  VipSettings made;
  made.delegate_ip = config.delegate_ip;
  // The defaults are Pgpool-II's, and of a machine with sudo and eth0: where nobody has set a
  // command pgweir knows better.
  const auto own = [&config](const char* name, const std::string& value) {
    return config.sources.contains(name) ? value : std::string();
  };
  made.if_cmd_path = config.if_cmd_path;
  made.if_up_cmd = own("if_up_cmd", config.if_up_cmd);
  made.if_down_cmd = own("if_down_cmd", config.if_down_cmd);
  made.arping_path = config.arping_path;
  made.arping_cmd = own("arping_cmd", config.arping_cmd);
  return made;
}

std::string vip_obstacle(const config::Config& config) {
  return vip_obstacle(vip_settings(config));
}

SurroundingsSettings surroundings_settings(const config::Config& config) {
  return {config.trusted_servers, config.trusted_server_command, config.ping_path,
          config.wd_monitoring_interfaces_list};
}

Result<EtcdClientSettings> read_external_store(const config::Config& config) {
  EtcdClientSettings made{.endpoints = {},
                          .check_names = true,
                          .user = config.wd_etcd_user,
                          .password = config.wd_etcd_password};
  Credentials& texts = made.credentials;
  for (const auto& [name, file, text] :
       {std::tuple("wd_etcd_ca_file", &config.wd_etcd_ca_file, &texts.authority),
        std::tuple("wd_etcd_cert_file", &config.wd_etcd_cert_file, &texts.certificate),
        std::tuple("wd_etcd_key_file", &config.wd_etcd_key_file, &texts.key)}) {
    if (file->empty()) continue;
    const std::string path = config.resolve_path(*file);
    *text = read_text(path);
    if (text->empty())
      return invalid_setting(fmt::format("{} \"{}\" cannot be read or is empty", name, path));
  }
  for (const std::string& text : config.wd_etcd_endpoints) {
    auto endpoint = parse_endpoint(text, !texts.authority.empty());
    if (!endpoint)
      return invalid_setting("wd_etcd_endpoints: " + endpoint.error().message,
                             endpoint.error().hint);
    made.endpoints.push_back(*std::move(endpoint));
  }
  return made;
}

Result<EtcdClientSettings> client_settings(const config::Config& config, int self) {
  if (!config.use_watchdog || config.wd_etcd == "external") return read_external_store(config);
  EtcdClientSettings made;
  made.any_cluster = true;
  made.endpoints = client_endpoints(member_settings(config, self));
  if (config.wd_authkey.empty()) return made;
  const auto authority = Authority::derive(config.wd_authkey);
  const auto own = authority ? authority->sign({}) : fail(authority.error());
  if (!own) return fail(own.error());
  made.credentials = *own;
  return made;
}

IsolationMode isolation_mode(const config::Config& config) {
  if (config.isolation_mode == "refuse") return IsolationMode::Refuse;
  return config.isolation_mode == "serve" ? IsolationMode::Serve : IsolationMode::ReadOnly;
}

Status check_settings(const config::Config& config) {
  if (!config.use_watchdog)
    return config.budget_coordination == "etcd" ? check_external_store(config) : Status();
  const Result<int> self = read_own_id(config);
  if (!self) return fail(self.error());
  const MemberSettings member = member_settings(config, *self);
  // A witness runs a member whatever wd_etcd says, and has neither a VIP nor other ports.
  if (config.wd_role == "witness") return check_member_settings(member);
  if (!config.delegate_ip.empty() && !is_ip_literal(config.delegate_ip)) {
    return invalid_setting(
        fmt::format("delegate_ip is not an IP address: \"{}\"", config.delegate_ip),
        "Give a numeric address without a prefix length.");
  }
  if (config.wd_etcd == "external") return check_external_store(config);
  WEIR_TRY(check_member_settings(member));
  return check_own_ports(config, member);
}

} // namespace weir::watchdog
