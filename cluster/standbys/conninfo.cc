#include "cluster/standbys/conninfo.h"

#include <fmt/format.h>
#include <fmt/ostream.h>

#include <algorithm>
#include <iomanip>

#include "common/base/sqlstate.h"
#include "common/pgclient/server_conninfo.h"

namespace weir::cluster {

bool is_local_host(std::string_view host) {
  const bool is_socket = host.empty() || host.starts_with('/') || host.starts_with('@');
  const bool is_loopback = host == "localhost" || host == "::1" || host.starts_with("127.");
  return is_socket || is_loopback;
}

std::string conninfo_value(std::string_view value) {
  const bool plain =
      !value.empty() && value.find_first_of(" \t\n\r\f\v'\\") == std::string_view::npos;
  return plain ? std::string(value) : fmt::to_string(fmt::streamed(std::quoted(value, '\'')));
}

Result<SenderAddress> sender_in(std::string_view conninfo) {
  const auto settings = parse_server_conninfo(conninfo);
  if (!settings) return fail(settings.error());
  SenderAddress sender{conninfo_option(*settings, "host"), conninfo_option(*settings, "port")};
  if (sender.host.empty()) sender.host = conninfo_option(*settings, "hostaddr");
  return sender;
}

Result<std::string> with_sender(std::string_view conninfo, std::string_view host, int port) {
  auto settings = parse_server_conninfo(conninfo);
  if (!settings) return fail(settings.error());
  std::string out = fmt::format("host={} port={}", conninfo_value(host), port);
  for (const ConninfoOption& setting : *settings) {
    if (setting.keyword == "host" || setting.keyword == "hostaddr" || setting.keyword == "port")
      continue;
    out += fmt::format(" {}={}", setting.keyword, conninfo_value(setting.value));
  }
  return out;
}

Result<std::string> with_application_name(std::string_view conninfo, std::string_view name) {
  const auto settings = parse_server_conninfo(conninfo);
  if (!settings) return fail(settings.error());
  if (settings->empty())
    return fail(make_error(sqlstate::kInvalidParameterValue,
                           "could not parse primary_conninfo: it is empty"));
  std::string out;
  for (const ConninfoOption& setting : *settings) {
    if (setting.keyword != "application_name")
      out += fmt::format("{}={} ", setting.keyword, conninfo_value(setting.value));
  }
  return out + "application_name=" + conninfo_value(name);
}

} // namespace weir::cluster
