#include "tools/init/init_members.h"

#include <algorithm>
#include <set>

#include "cluster/standbys/conninfo.h"
#include "common/base/address.h"
#include "common/base/random.h"
#include "common/config/loader.h"
#include "common/etcd/trust.h"
#include "tools/deploy/hosts.h"
#include "tools/rejoin/report.h"

namespace weir::tools {
namespace {

std::string random_key() {
  return fmt::format("{:016x}{:016x}{:016x}{:016x}", secure_random_u64(), secure_random_u64(),
                     secure_random_u64(), secure_random_u64());
}

Status copy_beside(std::string& file, const char* name, const std::filesystem::path& directory,
                   NewFiles& files) {
  if (file.empty() || file == "system") return {};
  const std::filesystem::path source = std::filesystem::absolute(file).lexically_normal();
  if (source.parent_path() == directory) {
    file = source.filename();
    return {};
  }
  auto text = config::read_file(source);
  if (!text) return fail(text.error());
  files.emplace_back(directory / name, *std::move(text));
  file = name;
  return {};
}

} // namespace

Status check_member_options(const InitOptions& options) {
  const std::vector<std::string>& hosts = options.members;
  if (hosts.empty() && options.vip.empty() && options.vip_names.empty()) return {};
  const std::size_t distinct = std::set(hosts.begin(), hosts.end()).size();
  if (distinct < 2 || distinct != hosts.size() || !std::ranges::all_of(hosts, is_host))
    return rejoin::refusal("--members needs two or more different hosts, separated by commas");
  if (!is_ip_literal(options.vip) || std::ranges::count(hosts, options.vip) > 0)
    return rejoin::refusal(
        "--vip needs an unused IP address in the members' network, without a prefix length");
  if (!deploy::own_host(hosts))
    return rejoin::refusal(
        "exactly one of --members must have an address of this machine; give the hosts without ports");
  return {};
}

Result<NewFiles> add_members(const InitOptions& options, const std::filesystem::path& directory,
                             InitPlan& plan) {
  if (options.members.empty()) return {};
  const auto is_local = [](const InitNode& node) { return cluster::is_local_host(node.host); };
  if (std::ranges::any_of(plan.nodes, is_local))
    return rejoin::refusal("the other members cannot reach a server through localhost or a Unix "
                           "socket; name the servers by their network addresses");
  if (std::ranges::count(plan.nodes, options.vip, &InitNode::host) > 0)
    return rejoin::refusal("--vip is the address of a server; it needs an unused one");
  plan.members = {options.members, options.vip, random_key()};
  std::vector<std::string> names = options.vip_names;
  names.push_back(options.vip);
  names.insert(names.end(), options.members.begin(), options.members.end());
  const std::string seed = random_key();
  const auto authority = etcd::Authority::derive(seed);
  const auto own = authority ? authority->sign(names) : fail(authority.error());
  if (!own) return fail(own.error());
  NewFiles files{{directory / "pgpool_node_id",
                  fmt::format("{}\n", deploy::own_host(options.members).value_or(0))},
                 {directory / kCertificateFile, own->certificate},
                 {directory / kKeyFile, own->key},
                 {directory / kClientCaFile, own->authority},
                 {directory / kClientCaSeedFile, seed + '\n'}};
  WEIR_TRY(copy_beside(plan.tls.ca_file, "servers-ca.crt", directory, files));
  WEIR_TRY(copy_beside(plan.tls.cert_file, "servers-login.crt", directory, files));
  WEIR_TRY(copy_beside(plan.tls.key_file, "servers-login.key", directory, files));
  return files;
}

std::string member_steps(const InitPlan& plan, const std::filesystem::path& directory,
                         std::string_view config_option) {
  std::string steps =
      "Install pgweir and etcd-server on the other proxies, and copy the files there:\n";
  const auto own = deploy::own_host(plan.members.hosts);
  for (std::size_t id = 0; id < plan.members.hosts.size(); ++id) {
    if (id != own)
      steps += fmt::format("    pgweir export{} | ssh root@{} pgweir install\n", config_option,
                           plan.members.hosts[id]);
  }
  return steps + fmt::format("Give {} to the clients. They connect with:\n"
                             "    host={} port=9999 sslmode=verify-full sslrootcert={}\n",
                             (directory / kClientCaFile).string(), plan.members.vip, kClientCaFile);
}

} // namespace weir::tools
