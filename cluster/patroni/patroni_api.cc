#include "cluster/patroni/patroni_api.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/base64.h"
#include "common/base/sqlstate.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

Result<etcd::TlsContext> tls_context(const security::PatroniTls& tls) {
  return etcd::client_context({tls.authority, tls.certificate, tls.key});
}

std::unexpected<Error> no_reply(std::string cause) {
  return fail(make_error(sqlstate::kConnectionFailure, std::move(cause)));
}

} // namespace

Result<PatroniAccess> patroni_access(const config::Config& config,
                                     const security::PatroniTls& tls) {
  PatroniAccess access{.endpoints = {}, .authorization = {}, .tls = tls};
  for (const std::string& url : config.patroni_urls) {
    const Result<etcd::Endpoint> endpoint = parse_patroni_url(url);
    if (!endpoint) return fail(endpoint.error());
    access.endpoints.push_back(*endpoint);
  }
  if (!config.patroni_user.empty())
    access.authorization =
        "Basic " + base64_encode(config.patroni_user + ':' + config.patroni_password);
  if (std::ranges::none_of(access.endpoints, &etcd::Endpoint::tls)) return access;
  if (const auto context = tls_context(tls); !context)
    return invalid_setting(
        "patroni_ca_file, patroni_cert_file or patroni_key_file is not usable: " +
        context.error().one_line());
  return access;
}

PatroniApi::PatroniApi(EventLoop& loop, PatroniAccess access)
    : access_(std::move(access)), http_(loop, kLongestReply) {
  if (auto context = tls_context(access_.tls)) http_.use_tls(*std::move(context), true);
}

void PatroniApi::set_members(const std::vector<std::string>& api_urls) {
  // A reply must not be able to turn TLS off.
  const bool needs_tls = std::ranges::all_of(access_.endpoints, &etcd::Endpoint::tls);
  members_.clear();
  for (const std::string& url : api_urls) {
    const Result<etcd::Endpoint> endpoint = parse_patroni_url(url);
    if (endpoint && (endpoint->tls || !needs_tls)) members_.push_back(*endpoint);
  }
}

void PatroniApi::set_members(const config::Discovered& discovered) {
  std::vector<std::string> api_urls;
  api_urls.reserve(discovered.nodes.size());
  for (const auto& [id, node] : discovered.nodes) api_urls.push_back(node.api_url);
  set_members(api_urls);
}

void PatroniApi::request(Done done) {
  done_ = std::move(done);
  untried_ = access_.endpoints;
  for (const etcd::Endpoint& member : members_) {
    if (std::ranges::count(untried_, member) == 0) untried_.push_back(member);
  }
  std::ranges::stable_partition(untried_, [this](const auto& one) { return one == working_; });
  std::ranges::reverse(untried_);
  try_next();
}

void PatroniApi::try_next() {
  if (untried_.empty()) return std::exchange(done_, nullptr)(fail(failure_));
  const etcd::Endpoint endpoint = untried_.back();
  untried_.pop_back();
  const auto on_answer = [this, endpoint](const etcd::HttpAnswer& answer) {
    Result<PatroniCluster> cluster = read(answer);
    if (cluster) {
      working_ = endpoint;
      return std::exchange(done_, nullptr)(std::move(cluster));
    }
    if (endpoint == access_.endpoints.front()) {
      failure_ = cluster.error();
      failure_.message.insert(0, endpoint.url() + ' ');
    }
    try_next();
  };
  http_.call(endpoint,
             {.path = "/cluster", .authorization = access_.authorization, .limit = kDeadline},
             on_answer);
}

Result<PatroniCluster> PatroniApi::read(const etcd::HttpAnswer& answer) {
  constexpr int kOk = 200;
  constexpr int kUnauthorized = 401;
  if (answer.end != etcd::HttpAnswer::End::Answered) return no_reply(answer.problem);
  if (answer.status == kUnauthorized) return no_reply("refused patroni_user or patroni_password");
  if (answer.status != kOk) return no_reply(fmt::format("returned HTTP status {}", answer.status));
  Result<PatroniCluster> cluster = parse_patroni_cluster(answer.body);
  if (!cluster || cluster->scope.empty()) return cluster;
  if (scope_.empty()) scope_ = cluster->scope;
  if (cluster->scope == scope_) return cluster;
  return no_reply(
      fmt::format("belongs to cluster \"{}\" instead of \"{}\"", cluster->scope, scope_));
}

Result<PatroniCluster> query_patroni(const config::Config& config, const security::PatroniTls& tls,
                                     const config::Discovered& discovered) {
  Result<PatroniAccess> access = patroni_access(config, tls);
  if (!access) return fail(access.error());
  EventLoop loop;
  PatroniApi api(loop, *std::move(access));
  api.set_members(discovered);
  Result<PatroniCluster> result;
  api.request([&](Result<PatroniCluster> cluster) {
    result = std::move(cluster);
    loop.stop();
  });
  loop.run();
  return result;
}

} // namespace weir::cluster
