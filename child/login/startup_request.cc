#include "child/login/startup_request.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "common/base/ascii.h"
#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/config/units.h"

namespace weir::child {
namespace {

// The server truncates longer names, so rules must be matched against the truncated ones.
constexpr std::size_t kMaxIdentifier = 63;

// Parameters that SET cannot change (PGC_BACKEND, PGC_SU_BACKEND) and the two preload lists: part
// of a backend's key.
bool is_fixed(std::string_view name) {
  static constexpr std::string_view kFixed[] = {
      "ignore_system_indexes", "post_auth_delay", "jit_debugging_support", "jit_profiling_support",
      "log_connections", "log_disconnections", "session_preload_libraries",
      "local_preload_libraries",
      // RESET and DISCARD bring its rights back in ways that only a server knows.
      "role"};
  return std::find(std::begin(kFixed), std::end(kFixed), name) != std::end(kFixed);
}

// Accepts "database" or a boolean. Empty means no replication.
Result<std::string> replication_mode(std::string_view value) {
  if (value == "database") return "database";
  const std::optional<bool> is_physical = config::parse_bool(value);
  if (is_physical && value == trim_spaces(value)) return *is_physical ? "true" : "";
  return fail(make_fatal(sqlstate::kInvalidParameterValue,
                         fmt::format("invalid value for parameter \"replication\": \"{}\"", value),
                         {}, "Valid values are: \"false\", 0, \"true\", 1, \"database\"."));
}

bool is_packet_field(std::string_view name) {
  return name == "user" || name == "database" || name == "replication" || name == "options";
}

Status add_startup_setting(StartupRequest& request, const std::string& name, std::string value) {
  if (name.empty() || name.size() > 255) {
    return fail(make_fatal(sqlstate::kProtocolViolation,
                           name.empty()
                               ? "invalid startup packet: a parameter has no name"
                               : "invalid startup packet: the name of a parameter is too long"));
  }
  // In the server's startup packet, "USER" or "-c user=" would replace the authenticated user.
  if (is_packet_field(name))
    return fail(make_fatal(sqlstate::kUndefinedObject,
                           fmt::format("unrecognized configuration parameter \"{}\"", name)));
  if (name == "application_name") request.application_name = clean_application_name(value);
  const bool fixed =
      is_fixed(name) || name == "session_authorization" || !request.key.replication.empty();
  auto& list = fixed ? request.key.fixed : request.settings;
  const auto known = std::ranges::find_if(list, [&](const auto& one) { return one.first == name; });
  if (known != list.end()) {
    known->second = std::move(value);
  } else {
    list.emplace_back(name, std::move(value));
  }
  return {};
}

Status add_startup_options(StartupRequest& request, std::string_view text) {
  const auto options = wire::parse_options(text);
  if (!options) return fail(options.error());
  for (const auto& [name, value] : *options)
    WEIR_TRY(add_startup_setting(request, lower(name), value));
  return {};
}

Status read_login_target(const wire::StartupMessage& startup, const auth::PasswordFile& passwords,
                         BackendKey& key) {
  for (const auto& [name, value] : startup.params) {
    // A gateway in front of the server may need all of a name such as role@server.
    if (name == "user") {
      const bool whole = value.size() <= kMaxIdentifier || passwords.contains(value);
      key.user = whole ? value : value.substr(0, kMaxIdentifier);
    }
    if (name == "database") key.database = value.substr(0, kMaxIdentifier);
    if (name != "replication") continue;
    Result<std::string> mode = replication_mode(value);
    if (!mode) return fail(mode.error());
    key.replication = std::move(*mode);
  }
  if (key.user.empty())
    return fail(make_fatal(sqlstate::kInvalidAuthorization,
                           "no PostgreSQL user name specified in startup packet"));
  if (key.database.empty()) key.database = key.user.substr(0, kMaxIdentifier);
  return {};
}

// Named parameters override "options", whatever their order in the packet.
Status read_startup_settings(const wire::StartupMessage& startup, StartupRequest& request) {
  for (const auto& [name, value] : startup.params) {
    if (name == "options") WEIR_TRY(add_startup_options(request, value));
  }
  for (const auto& [raw_name, value] : startup.params) {
    if (is_packet_field(raw_name)) continue;
    const std::string name = lower(raw_name);
    if (name == "session_authorization") continue;
    WEIR_TRY(add_startup_setting(request, name, std::string(value)));
  }
  return {};
}

bool is_listed(const std::vector<std::string>& list, std::string_view name) {
  return std::ranges::any_of(
      list, [name](const std::string& item) { return lower(item) == lower(name); });
}

bool is_tracked(const config::Config& config, std::string_view name) {
  static const std::vector<std::string> always{"application_name", "client_encoding", "datestyle",
                                               "standard_conforming_strings", "timezone"};
  return is_listed(always, name) || is_listed(config.track_extra_parameters, name);
}

// Text that does not parse is kept, for its error.
std::string kept_options(std::string_view text, const config::Config& config) {
  const auto options = wire::parse_options(text);
  const bool ignores_all = is_listed(config.ignore_startup_parameters, "options");
  if (!options) return std::string(ignores_all ? "" : text);
  std::string kept;
  for (const auto& [name, value] : *options) {
    if (!is_tracked(config, name) &&
        (ignores_all || is_listed(config.ignore_startup_parameters, name)))
      continue;
    kept += " -c";
    const std::string setting = (name + '=').append(value);
    for (const char c : setting) (kept += '\\') += c;
  }
  return kept;
}

} // namespace

wire::StartupMessage without_ignored(wire::StartupMessage startup, const config::Config& config,
                                     std::string& options_buffer) {
  if (config.ignore_startup_parameters.empty()) return startup;
  std::erase_if(startup.params, [&](const auto& one) {
    return !is_packet_field(one.first) && !is_tracked(config, one.first) &&
           is_listed(config.ignore_startup_parameters, one.first);
  });
  for (auto& [name, value] : startup.params) {
    if (name == "options") options_buffer += ' ' + kept_options(value, config);
  }
  std::erase_if(startup.params, [](const auto& one) { return one.first == "options"; });
  startup.params.emplace_back("options", options_buffer);
  return startup;
}

std::string clean_application_name(std::string_view name, std::string_view server_version) {
  constexpr int kFirstWithEscapes = 16;
  int major = 0;
  std::from_chars(server_version.data(), server_version.data() + server_version.size(), major);
  std::string clean;
  for (const char c : name) {
    if (c >= ' ' && c <= '~') {
      clean += c;
    } else {
      clean += major >= kFirstWithEscapes ? fmt::format("\\x{:02x}", static_cast<unsigned char>(c))
                                          : "?";
    }
  }
  return clean;
}

Result<StartupRequest> read_startup_request(const wire::StartupMessage& startup,
                                            const auth::PasswordFile& passwords) {
  StartupRequest request;
  WEIR_TRY(read_login_target(startup, passwords, request.key));
  WEIR_TRY(read_startup_settings(startup, request));
  std::ranges::sort(request.key.fixed);
  return request;
}

} // namespace weir::child
