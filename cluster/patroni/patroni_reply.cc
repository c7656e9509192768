#include "cluster/patroni/patroni_reply.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "common/base/address.h"
#include "common/base/sqlstate.h"
#include "common/base/utf8.h"

namespace weir::cluster {
namespace {

namespace json = boost::json;

std::unexpected<Error> invalid_reply(std::string_view cause) {
  return fail(
      make_error(sqlstate::kProtocolViolation, fmt::format("sent an invalid reply ({})", cause)));
}

std::string text_field(const json::object& object, const char* key) {
  constexpr std::size_t kLongestText = 255;
  const json::value* value = object.if_contains(key);
  if (value == nullptr || !value->is_string()) return {};
  const json::string& whole = value->get_string();
  std::string text(utf8_prefix({whole.data(), whole.size()}, kLongestText));
  std::erase_if(text, [](unsigned char c) { return c < ' '; });
  return text;
}

// Patroni tests a tag as Python does, so the string "false" counts as set.
bool is_set(const json::value* flag) {
  if (flag == nullptr || flag->is_null()) return false;
  if (flag->is_string()) return !flag->get_string().empty();
  if (flag->is_int64()) return flag->get_int64() != 0;
  return !flag->is_bool() || flag->get_bool();
}

Result<PatroniMember> parse_member(const json::value& value) {
  if (!value.is_object()) return invalid_reply("a member is not an object");
  const json::object& fields = value.get_object();
  PatroniMember member{.name = text_field(fields, "name"),
                       .role = text_field(fields, "role"),
                       .state = text_field(fields, "state"),
                       .server = {},
                       .api_url = text_field(fields, "api_url")};
  if (member.name.empty() || member.role.empty())
    return invalid_reply("a member has no name or no role");
  if (const json::value* tags = fields.if_contains("tags"); tags != nullptr && tags->is_object())
    member.no_load_balance = is_set(tags->get_object().if_contains("noloadbalance"));
  if (!fields.contains("host")) return member;
  constexpr std::int64_t kPostgresPort = 5432;
  const std::string host = text_field(fields, "host");
  const json::value port = fields.contains("port") ? fields.at("port") : json::value(kPostgresPort);
  const bool is_port = port.is_int64() && port.get_int64() > 0 && port.get_int64() <= UINT16_MAX;
  if (!is_host(host) || !is_port)
    return invalid_reply(fmt::format("member \"{}\" has an invalid address", member.name));
  member.server = {host, static_cast<int>(port.get_int64())};
  return member;
}

} // namespace

const PatroniMember* PatroniCluster::leader() const {
  const auto found = std::ranges::find_if(members, &PatroniMember::leads);
  return found != members.end() ? &*found : nullptr;
}

Result<PatroniCluster> parse_patroni_cluster(std::string_view json) {
  json::error_code error;
  const json::value reply = json::parse({json.data(), json.size()}, error);
  if (error) return invalid_reply("it is not JSON");
  const json::value* members =
      reply.is_object() ? reply.get_object().if_contains("members") : nullptr;
  if (members == nullptr || !members->is_array()) return invalid_reply("it lists no members");
  if (std::ssize(members->get_array()) > config::kNodeNumbers)
    return invalid_reply(fmt::format("it has more than {} members", config::kNodeNumbers));
  PatroniCluster cluster{.scope = text_field(reply.get_object(), "scope"),
                         .members = {},
                         .paused = is_set(reply.get_object().if_contains("pause"))};
  for (const json::value& value : members->get_array()) {
    Result<PatroniMember> member = parse_member(value);
    if (!member) return fail(member.error());
    cluster.members.push_back(*std::move(member));
  }
  // The member that answers lists itself, unless the DCS has just lost its keys.
  if (cluster.members.empty()) return invalid_reply("it lists no members");
  if (std::ranges::count_if(cluster.members, &PatroniMember::leads) > 1)
    return invalid_reply("it has several leaders");
  return cluster;
}

Result<etcd::Endpoint> parse_patroni_url(std::string_view url) {
  std::string_view address = url;
  for (const std::string_view path : {"/", "/cluster", "/patroni"}) {
    if (address.ends_with(path)) address.remove_suffix(path.size());
  }
  const Result<etcd::Endpoint> endpoint = etcd::parse_endpoint(address);
  if (endpoint) return *endpoint;
  return invalid_setting(
      fmt::format("patroni_urls: \"{}\" is not a valid address", url.substr(0, 100)),
      "Use http://host:port or https://host:port. Patroni's usual port is 8008.");
}

} // namespace weir::cluster
