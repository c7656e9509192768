#include "tools/init/init_patroni.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "cluster/patroni/patroni_api.h"
#include "common/config/consistency.h"
#include "common/process/socket_options.h"
#include "common/security/patroni_tls.h"
#include "tools/rejoin/report.h"

namespace weir::tools {
namespace {

config::Config patroni_settings(const InitOptions& options, std::vector<std::string> urls) {
  const auto absolute = [](const std::string& file) {
    return file.empty() ? file : std::filesystem::absolute(file).lexically_normal().string();
  };
  config::Config config;
  config.patroni_urls = std::move(urls);
  config.patroni_ca_file = absolute(options.patroni_ca_file);
  config.patroni_cert_file = absolute(options.patroni_cert_file);
  config.patroni_key_file = absolute(options.patroni_key_file);
  config::settle_patroni_login(config);
  return config;
}

Result<cluster::PatroniCluster> ask_patroni(const config::Config& config) {
  security::Inputs inputs;
  const Result<security::PatroniTls> tls = security::read_patroni_tls(config, inputs);
  return tls ? cluster::query_patroni(config, *tls) : fail(tls.error());
}

// The API may listen only on the address that the standbys use, and not on loopback.
std::vector<std::string> usual_urls(const std::vector<InitNode>& nodes) {
  constexpr int kUsualPort = 8008;
  std::vector<std::string> urls;
  for (const InitNode& node : nodes) {
    const std::string host = process::is_socket_directory(node.host) ? "localhost" : node.host;
    for (const bool tls : {false, true}) {
      const std::string url = etcd::Endpoint{host, kUsualPort, tls}.url();
      if (std::ranges::count(urls, url) == 0) urls.push_back(url);
    }
  }
  return urls;
}

// Patroni sets cluster_name to its scope, which older versions do not report.
bool manages(const cluster::PatroniCluster& cluster, const SetupConnection& primary) {
  const cluster::PatroniMember* leader = cluster.leader();
  if (leader == nullptr || !leader->server) return false;
  if (primary.text("SELECT current_setting('port')") != std::to_string(leader->server->port))
    return false;
  return cluster.scope.empty() ||
         primary.text("SELECT current_setting('cluster_name')") == cluster.scope;
}

void take_members(const config::Config& config, const cluster::PatroniCluster& cluster,
                  InitPlan& plan) {
  plan.has_patroni = true;
  plan.patroni = {config.patroni_urls,    config.patroni_user,      config.patroni_password,
                  config.patroni_ca_file, config.patroni_cert_file, config.patroni_key_file};
  std::vector<InitNode> nodes;
  for (const cluster::PatroniMember& member : cluster.members) {
    if (!member.server) continue;
    nodes.insert(member.leads() ? nodes.begin() : nodes.end(),
                 {member.server->host, member.server->port, member.name, true});
  }
  if (!nodes.empty()) plan.nodes = std::move(nodes);
}

// A proxy on another machine can use these, unlike an address that init has guessed.
std::vector<std::string> published_urls(const cluster::PatroniCluster& cluster) {
  std::vector<std::string> urls;
  for (const cluster::PatroniMember& member : cluster.members) {
    if (const auto endpoint = cluster::parse_patroni_url(member.api_url))
      urls.push_back(endpoint->url());
  }
  return urls;
}

} // namespace

Status add_patroni(const InitOptions& options, const SetupConnection& primary, InitPlan& plan) {
  if (!options.patroni_urls.empty()) {
    const config::Config config = patroni_settings(options, options.patroni_urls);
    const Result<cluster::PatroniCluster> cluster = ask_patroni(config);
    if (!cluster)
      return rejoin::failure("--patroni-urls: " + cluster.error().one_line(),
                             "The address is restapi.connect_address in Patroni's configuration.");
    take_members(config, *cluster, plan);
    return {};
  }
  if (!plan.has_patroni) return {};
  for (const std::string& url : usual_urls(plan.nodes)) {
    const config::Config config = patroni_settings(options, {url});
    const Result<cluster::PatroniCluster> cluster = ask_patroni(config);
    if (!cluster || !manages(*cluster, primary)) continue;
    const config::Config published = patroni_settings(options, published_urls(*cluster));
    const bool works = !published.patroni_urls.empty() && ask_patroni(published).has_value();
    take_members(works ? published : config, *cluster, plan);
    break;
  }
  return {};
}

} // namespace weir::tools
