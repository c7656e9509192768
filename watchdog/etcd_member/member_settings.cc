#include "watchdog/etcd_member/member_settings.h"

#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "common/base/address.h"
#include "common/etcd/http_client.h"
#include "common/etcd/trust.h"

namespace weir::watchdog {
namespace {

Status check_machine(const MemberSettings& settings, std::size_t id) {
  const MemberMachine& machine = settings.machines[id];
  if (machine.host.empty()) {
    return invalid_setting(fmt::format("hostname{} is not set", id),
                           "With managed etcd, number the machines from 0 without gaps.");
  }
  if (machine.port < 1 || machine.port > 65534) {
    return invalid_setting(fmt::format("wd_port{} must be between 1 and 65534", id),
                           "etcd also uses the port above it.");
  }
  if (!parse_endpoint(Endpoint{machine.host, machine.port}.url())) {
    return invalid_setting(
        fmt::format("hostname{} is not a host name or IP address: \"{}\"", id, machine.host));
  }
  if (settings.authkey.empty() && !is_loopback(machine.host)) {
    return invalid_setting(
        fmt::format("wd_authkey is empty, but hostname{} \"{}\" is not a loopback address", id,
                    machine.host),
        "Set wd_authkey to the same secret on all machines.");
  }
  const auto self = static_cast<std::size_t>(settings.machine);
  const MemberMachine& own = settings.machines[self];
  if (id != self && machine.host == own.host && std::abs(machine.port - own.port) < 2) {
    return invalid_setting(
        fmt::format("wd_port{} and wd_port{} are on the same host and must differ by at least 2",
                    self, id),
        "etcd also uses the port above each.");
  }
  return {};
}

} // namespace

Status check_member_settings(const MemberSettings& settings) {
  if (settings.machine < 0 || std::cmp_greater_equal(settings.machine, settings.machines.size())) {
    return invalid_setting(
        fmt::format("pgpool_node_id is {0}, but hostname{0} is not set", settings.machine));
  }
  for (std::size_t id = 0; id < settings.machines.size(); ++id)
    WEIR_TRY(check_machine(settings, id));
  // etcd resolves no other name.
  if (const std::string address = member_listen_address(settings);
      address != "localhost" && !is_ip_literal(address)) {
    return invalid_setting(fmt::format("wd_listen_address is not an IP address: \"{}\"", address),
                           "Leave it empty to listen on all addresses.");
  }
  if (settings.authkey.empty() && !is_loopback(member_listen_address(settings)))
    return invalid_setting("without wd_authkey, wd_listen_address must be a loopback address",
                           "Set wd_authkey to the same secret on all machines.");
  return {};
}

std::string member_listen_address(const MemberSettings& settings) {
  if (!settings.listen_address.empty()) return settings.listen_address;
  if (!settings.authkey.empty()) return "0.0.0.0";
  const std::string& host = settings.machines.at(static_cast<std::size_t>(settings.machine)).host;
  return host == "localhost" ? "127.0.0.1" : host;
}

} // namespace weir::watchdog
