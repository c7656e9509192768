#include "common/config/assigner.h"

#include <fmt/format.h>

#include "common/base/ascii.h"
#include "common/config/foreign_files.h"
#include "common/config/parameter.h"
#include "common/config/pgbouncer.h"
#include "common/config/removed.h"
#include "common/config/syntax/sections.h"
#include "common/config/tenants.h"

namespace weir::config {

void Assigner::set(const std::string& name, const std::string& value, const std::string& list_value,
                   const Place& place) {
  if (const std::optional<Status> removed = check_removed(name, value, config_.dialect)) {
    if (!*removed)
      report_.error(place.file, place.line, fmt::format("{}: {}", name, removed->error().message));
    return;
  }
  const Parameter* parameter = find_parameter(name);
  if (parameter == nullptr && legacy_.set(name, value)) return;
  if (parameter == nullptr) return set_indexed(name, value, place);
  // An empty value asks for the default, which depends on server_tls_ca_file.
  if (parameter->name == "server_tls_sslmode" && value.empty()) {
    config_.server_tls_sslmode = default_config(config_.dialect).server_tls_sslmode;
    config_.sources.edit().erase("server_tls_sslmode");
    return;
  }
  const bool list = parameter->kind == Kind::LIST || parameter->kind == Kind::QUERIES;
  if (const Status status = set_parameter(
          config_, *parameter, with_unit_of_name(*parameter, name, list ? list_value : value));
      !status) {
    const std::string message = fmt::format("{}: {}", name, status.error().message);
    const bool foreign = place.line > 0 && is_foreign_file(config_);
    if (foreign && parameter->effect != Effect::Now)
      return report_.warn(place.file, place.line, message + "; it is ignored");
    const auto closest =
        foreign ? closest_valid_value(config_, *parameter, name, value) : std::nullopt;
    if (!closest || !set_parameter(config_, *parameter, *closest))
      return report_.error(place.file, place.line, message);
    report_.warn(place.file, place.line, fmt::format("{}; using {}", message, *closest));
  }
  config_.sources.insert_or_assign(std::string(parameter->name), place.source);
}

void Assigner::set_as_written(const std::string& name, const std::string& value,
                              const Place& place) {
  const NativeValue native =
      config_.dialect == Dialect::PgBouncer ? from_pgbouncer(name, value) : NativeValue{value};
  if (native.rounded)
    report_.notice(
        fmt::format("parameter {} is rounded to whole seconds, and to at least 1", name));
  set(name, native.text, native.text, place);
}

void Assigner::set_tenant(const std::string& prefixed, const std::string& text) {
  const std::string name = prefixed.substr(kTenantPrefix.size());
  Result<SettingPairs> given = parse_section_entry(name, text);
  if (!given) return report_.error("SET", 0, given.error().message);
  SettingPairs& line = config_.sections["tenants"][name];
  for (auto& [key, value] : *given) {
    std::erase_if(line, [&named = key](const auto& one) { return one.first == named; });
    line.emplace_back(key, std::move(value));
  }
  for (std::string& wrong : add_settings(config_.settings, "tenants", name, line))
    report_.error("SET", 0, std::move(wrong));
  config_.sources.insert_or_assign(prefixed, "console");
}

void Assigner::set_indexed(std::string name, const std::string& value, const Place& place) {
  const NumberedParameter* numbered = find_numbered(name);
  if (numbered == nullptr) return unknown(name, place);
  if (const Status status = indexed_.set(name, value); !status)
    return report_.error(place.file, place.line,
                         fmt::format("{}: {}", name, status.error().message));
  name = lower(name);
  // An empty value asks for nothing that is missing.
  if (numbered->part == NumberedParameter::Part::Retired && !value.empty())
    retired_names_.insert(name);
  places_.insert_or_assign(name, place);
  config_.sources.insert_or_assign(std::move(name), place.source);
}

void Assigner::unknown(const std::string& name, const Place& place) {
  // looking for a near name takes its time
  if (report_.is_full()) return report_.error(place.file, place.line, {});
  std::string nearest = Indexed::nearest(name);
  if (nearest.empty()) nearest = nearest_parameter(name);
  const std::string hint = nearest.empty() ? "" : fmt::format(" (did you mean \"{}\"?)", nearest);
  const std::string message = fmt::format("unknown parameter \"{}\"{}", name, hint);
  if (place.line > 0 && is_pgpool_file(config_) && !is_security_parameter(nearest))
    return report_.warn(place.file, place.line, message + "; it is ignored");
  report_.error(place.file, place.line, message);
}

void Assigner::finish() {
  indexed_.apply(config_);
  if (auto notices = legacy_.apply(config_)) {
    for (std::string& text : *notices) report_.notice(std::move(text));
  } else {
    report_.error(config_.file, 0, notices.error().message);
  }
  for (const std::string& name : retired_names_)
    report_.notice(
        fmt::format("parameter {} has no effect: {}", name, find_numbered(name)->documentation));
}

// An empty host name is a socket directory as Pgpool-II has it; one that is not there was
// forgotten.
void Assigner::check_nodes() {
  for (std::size_t id = 0; id < config_.backends.size(); ++id) {
    const auto host = places_.find(fmt::format("backend_hostname{}", id));
    const auto port = places_.find(fmt::format("backend_port{}", id));
    const bool is_used = config_.backends[id].is_configured();
    if (host != places_.end() && port == places_.end() && !is_used)
      report_.warn(host->second.file, host->second.line,
                   fmt::format("node {0} is not used, because backend_port{0} is not set", id));
    if (!is_used || indexed_.has_host(static_cast<int>(id))) continue;
    const Place place = port != places_.end() ? port->second : Place{config_.file, 0, ""};
    report_.error(
        place.file, place.line,
        fmt::format(
            "backend_port{0} is set, but backend_hostname{0} is not (write '' for the socket in /tmp)",
            id));
  }
}

} // namespace weir::config
