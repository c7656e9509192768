#include "common/config/loader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/cpu_count.h"
#include "common/config/consistency.h"
#include "common/config/database_route.h"
#include "common/config/environment.h"
#include "common/config/foreign_files.h"
#include "common/config/indexed.h"
#include "common/config/legacy.h"
#include "common/config/parameter.h"
#include "common/config/pgbouncer.h"
#include "common/config/removed.h"
#include "common/config/syntax/ini_lexer.h"
#include "common/config/syntax/sections.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"

extern char** environ;

namespace weir::config {
namespace {

constexpr std::size_t kMaxIncludes = 10;
constexpr int kMaxFiles = 1000;
constexpr std::size_t kMaxErrors = 100;
constexpr std::size_t kMaxFileBytes = std::size_t{16} << 20;

std::string directory_of(const std::string& path) {
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::absolute(path, error);
  return error ? std::string() : whole.parent_path().string();
}

Dialect dialect_of(const LoadRequest& request, const ReadFile& read) {
  if (request.dialect) return *request.dialect;
  return has_pgbouncer_section(read(request.path).value_or("")) ? Dialect::PgBouncer
                                                                : Dialect::Native;
}

class Load {
public:
  Load(const LoadRequest& request, const ReadFile& read)
      : request_(request), read_(read), defaults_(default_config(dialect_of(request, read))),
        config_(defaults_) {}

  LoadOutcome run() {
    config_.file = request_.path;
    config_.directory = directory_of(is_ini() ? "." : request_.path);
    if (is_ini() && !request_.ini_directory.empty()) config_.directory = request_.ini_directory;
    config_.overrides = request_.overrides;
    const EnvironmentSettings variables = read_environment(request_.environment, read_);
    request_.path == kNoFile ? instead_of_file(variables) : file(request_.path, "", 0);
    if (is_ini() && errors_ == 0 && !has_main_section_)
      error(request_.path, 0, "main section missing from config file: add [pgbouncer]");
    environment(variables);
    for (const auto& [name, value] : request_.overrides)
      set(name, value, value, {"command line", 0, "command line"});
    for (const auto& [name, value] : request_.console)
      name.starts_with(kTenantPrefix) ? set_tenant(name, value)
                                      : set_as_written(name, value, {"SET", 0, "console"});
    indexed_.apply(config_);
    if (auto notices = legacy_.apply(config_)) {
      for (std::string& text : *notices) notice(std::move(text));
    } else {
      error(request_.path, 0, notices.error().message);
    }
    if (request_.environment.contains(kBackendsVariable)) route_entries_to_nodes(config_);
    weigh_listed_nodes_by_role(config_, request_.environment);
    settle_weights(config_);
    follow_cpu_quota();
    keep_pgpool_meanings(config_);
    settle_server_tls(config_);
    settle_promotion(config_);
    if (limit_ssl_to_servers(config_))
      warn(request_.path, 0, "ssl: ssl_cert is not set, so only server connections use TLS");
    check_whole();
    add_notices(variables);
    if (errors_ > kMaxErrors) {
      outcome_.errors.push_back(
          {request_.path, 0, fmt::format("and {} more errors", errors_ - kMaxErrors)});
    }
    if (errors_ == 0) outcome_.config = std::make_shared<const Config>(std::move(config_));
    return std::move(outcome_);
  }

private:
  struct Place {
    std::string file; // or what stands for it in an error
    int line;
    std::string source;
  };

  bool is_ini() const { return config_.dialect == Dialect::PgBouncer; }

  bool is_main_file() const { return open_files_.size() == 1; }

  void error(const std::string& file, int line, std::string message) {
    if (++errors_ <= kMaxErrors) outcome_.errors.push_back({file, line, std::move(message)});
  }

  // PATH, included in line FROM_LINE of FROM (empty: the main file).
  void file(const std::string& path, const std::string& from, int from_line) {
    const std::string& blamed = from.empty() ? path : from;
    if (open_files_.size() > kMaxIncludes) {
      return error(blamed, from_line,
                   fmt::format("include is nested more than {} deep", kMaxIncludes));
    }
    std::string whole = std::filesystem::path(path).lexically_normal().string();
    if (std::find(open_files_.begin(), open_files_.end(), whole) != open_files_.end()) {
      return error(blamed, from_line, fmt::format("\"{}\" includes itself", path));
    }
    if (++files_ > kMaxFiles)
      return error(blamed, from_line, fmt::format("more than {} files are included", kMaxFiles));
    const Result<std::string> text = read_(path);
    if (!text) {
      return error(
          blamed, from_line,
          fmt::format("cannot read the configuration file \"{}\": {}", path, text.error().message));
    }
    open_files_.push_back(std::move(whole));
    is_ini() ? ini_file(path, *text) : native_file(path, *text);
    open_files_.pop_back();
  }

  void ini_file(const std::string& path, std::string_view text) {
    for (IniLine& line : lex_ini(text)) {
      switch (line.kind) {
      case IniLine::Kind::Error: error(path, line.number, std::move(line.value)); break;
      case IniLine::Kind::Include: file(config_.resolve_path(line.value), path, line.number); break;
      case IniLine::Kind::Setting: ini_setting(path, line); break;
      case IniLine::Kind::Section:
        ini_section_ = line.name;
        has_main_section_ |= line.name == "pgbouncer";
        if (line.name != "pgbouncer") section_header(path, line.number, line.name);
        break;
      }
    }
  }

  void section_header(const std::string& path, int line, std::string_view name) {
    if (const Status known = check_section(name); !known) error(path, line, known.error().message);
  }

  void ini_setting(const std::string& path, const IniLine& line) {
    if (ini_section_ == "pgbouncer")
      return set_as_written(line.name, line.value,
                            {path, line.number, fmt::format("{}:{}", path, line.number)});
    // Lines for read/write splitting are often appended to the file, whatever its last section is.
    const bool is_parameter =
        line.value.find('=') == std::string::npos && !line.value.empty() &&
        (find_parameter(line.name) != nullptr || Indexed::is_indexed(line.name));
    if (ini_section_.empty() || is_parameter)
      return error(path, line.number,
                   fmt::format("\"{}\" must be in the section [pgbouncer]", line.name));
    file_entry(path, {ini_section_, line.name, line.value, {}, line.number, false});
  }

  void set_as_written(const std::string& name, const std::string& value, const Place& place) {
    const NativeValue native = is_ini() ? from_pgbouncer(name, value) : NativeValue{value};
    if (native.rounded)
      notice(fmt::format("parameter {} is rounded to whole seconds, and to at least 1", name));
    set(name, native.text, native.text, place);
  }

  // Keys that `text` does not name keep their values.
  void set_tenant(const std::string& prefixed, const std::string& text) {
    const std::string name = prefixed.substr(kTenantPrefix.size());
    Result<SettingPairs> given = parse_section_entry(name, text);
    if (!given) return error("SET", 0, given.error().message);
    SettingPairs& line = config_.sections["tenants"][name];
    for (auto& [key, value] : *given) {
      std::erase_if(line, [&named = key](const auto& one) { return one.first == named; });
      line.emplace_back(key, std::move(value));
    }
    for (std::string& wrong : add_settings(config_.settings, "tenants", name, line))
      error("SET", 0, std::move(wrong));
    config_.sources.insert_or_assign(prefixed, "console");
  }

  void native_file(const std::string& path, std::string_view text) {
    if (is_main_file()) {
      config_.stated_dialect = dialect_stated_in(text);
      if (is_pgpool_file(config_)) set_pgpool_defaults(config_);
    }
    ConfText lexed =
        lex_conf(text, is_pgpool_file(config_) ? ConfSyntax::Pgpool : ConfSyntax::Strict);
    for (ConfError& e : lexed.warnings) warn(path, e.line, std::move(e.message));
    for (ConfError& e : lexed.errors) error(path, e.line, std::move(e.message));
    for (const ConfSection& section : lexed.sections)
      section_header(path, section.line, section.name);
    for (const ConfEntry& entry : lexed.entries) file_entry(path, entry);
  }

  void warn(const std::string& path, int line, std::string message) {
    if (outcome_.warnings.size() < kMaxErrors)
      outcome_.warnings.push_back({path, line, std::move(message)});
  }

  void warn_of_quotes(const std::string& path, int line, const std::string& name) {
    warn(path, line, name + ": the double quotes are part of the value; use single quotes");
  }

  void file_entry(const std::string& path, const ConfEntry& entry) {
    if (entry.double_quoted) warn_of_quotes(path, entry.line, entry.name);
    if (!entry.section.empty()) {
      if (!check_section(entry.section)) return; // told once, at its first line
      Result<SettingPairs> line = parse_section_entry(entry.name, entry.value);
      if (!line) return error(path, entry.line, line.error().message);
      section_entry(path, entry, *std::move(line));
    } else if (lower(entry.name) == kDialectLine) {
      if (!is_main_file()) error(path, entry.line, "dialect must be in the main file");
      if (!parse_dialect(entry.value))
        error(path, entry.line,
              fmt::format("dialect: \"{}\" is not one of: pgweir, pgpool. A pgbouncer.ini is "
                          "recognized by its section [pgbouncer]",
                          entry.value));
    } else if (entry.name == "include") {
      if (entry.value.empty() || entry.value.find('\0') != std::string::npos) {
        return error(path, entry.line, "include requires a file name");
      }
      const std::filesystem::path beside = std::filesystem::path(path).parent_path();
      // an absolute name replaces the folder
      file((beside / entry.value).string(), path, entry.line);
    } else {
      set(entry.name, entry.value, entry.list_value,
          {path, entry.line, fmt::format("{}:{}", path, entry.line)});
    }
  }

  void section_entry(const std::string& path, const ConfEntry& entry, SettingPairs line) {
    if (is_ini()) {
      for (std::string& text : trim_section_numbers(line)) warn(path, entry.line, std::move(text));
    }
    config_.sections[entry.section].insert_or_assign(entry.name, line);
    if (entry.section == "tenants" && config_.settings.tenants.contains(entry.name))
      error(path, entry.line, fmt::format("tenant {} is defined more than once", entry.name));
    for (std::string& wrong : add_settings(config_.settings, entry.section, entry.name, line))
      error(path, entry.line, std::move(wrong));
    config_.sources.insert_or_assign(fmt::format("[{}] {}", entry.section, entry.name),
                                     fmt::format("{}:{}", path, entry.line));
    for (const auto& [key, value] : line) {
      if (value.starts_with('"') && value.ends_with('"')) warn_of_quotes(path, entry.line, key);
    }
  }

  void instead_of_file(const EnvironmentSettings& variables) {
    for (const auto& [name, value] : defaults_without_file(variables))
      set(name, value, value, {request_.path, 0, "default without a file"});
  }

  void environment(const EnvironmentSettings& variables) {
    for (const auto& [variable, parameter, value] : variables.settings)
      set(parameter, value, value, {"environment variable " + variable, 0, "environment"});
    for (const ConfError& wrong : variables.errors) error(wrong.file, wrong.line, wrong.message);
  }

  void follow_cpu_quota() {
    // In the other files, the default is the number of usable cores already.
    if (!request_.cpu_quota || !is_pgpool_file(config_) ||
        config_.sources.contains("num_init_children"))
      return;
    const std::int64_t children = children_under_quota(config_, *request_.cpu_quota);
    if (std::exchange(config_.num_init_children, children) != children)
      config_.sources.emplace("num_init_children", "CPU quota");
  }

  void set(const std::string& name, const std::string& value, const std::string& list_value,
           const Place& place) {
    if (const std::optional<Status> removed = check_removed(name, value)) {
      if (!*removed)
        error(place.file, place.line, fmt::format("{}: {}", name, removed->error().message));
      return;
    }
    const Parameter* parameter = find_parameter(name);
    if (parameter == nullptr && legacy_.set(name, value)) return;
    if (parameter == nullptr) return set_indexed(name, value, place);
    // An empty value asks for the default, which depends on server_tls_ca_file.
    if (parameter->name == "server_tls_sslmode" && value.empty()) {
      config_.server_tls_sslmode = defaults_.server_tls_sslmode;
      config_.sources.erase("server_tls_sslmode");
      return;
    }
    const bool list = parameter->kind == Kind::LIST || parameter->kind == Kind::QUERIES;
    if (const Status status = set_parameter(
            config_, *parameter, with_unit_of_name(*parameter, name, list ? list_value : value));
        !status) {
      const std::string message = fmt::format("{}: {}", name, status.error().message);
      const bool foreign = place.line > 0 && is_foreign_file(config_);
      if (foreign && parameter->effect != Effect::Now)
        return warn(place.file, place.line, message + "; it is ignored");
      const auto closest =
          foreign ? closest_valid_value(config_, *parameter, name, value) : std::nullopt;
      if (!closest || !set_parameter(config_, *parameter, *closest))
        return error(place.file, place.line, message);
      warn(place.file, place.line, fmt::format("{}; using {}", message, *closest));
    }
    config_.sources.insert_or_assign(std::string(parameter->name), place.source);
  }

  void set_indexed(std::string name, const std::string& value, const Place& place) {
    const NumberedParameter* numbered = find_numbered(name);
    if (numbered == nullptr) return unknown(name, place);
    if (const Status status = indexed_.set(name, value); !status)
      return error(place.file, place.line, fmt::format("{}: {}", name, status.error().message));
    name = lower(name);
    // An empty value asks for nothing that is missing.
    if (numbered->part == NumberedParameter::Part::Retired && !value.empty())
      retired_names_.insert(name);
    places_.insert_or_assign(name, place);
    config_.sources.insert_or_assign(std::move(name), place.source);
  }

  void unknown(const std::string& name, const Place& place) {
    // looking for a near name takes its time
    if (errors_ >= kMaxErrors) return error(place.file, place.line, {});
    std::string nearest = Indexed::nearest(name);
    if (nearest.empty()) nearest = nearest_parameter(name);
    const std::string hint = nearest.empty() ? "" : fmt::format(" (did you mean \"{}\"?)", nearest);
    const std::string message = fmt::format("unknown parameter \"{}\"{}", name, hint);
    if (place.line > 0 && is_pgpool_file(config_) && !is_security_parameter(nearest))
      return warn(place.file, place.line, message + "; it is ignored");
    error(place.file, place.line, message);
  }

  void check_whole() {
    reject(find_conflicts(config_));
    check_nodes();
    reject(settle_budget(config_));
    reject(settle_on_demand(config_));
    if (config_.synchronous_mode != "off" && !knows_roles(config_))
      error_in("synchronous_mode",
               "it requires sr_check_user and backend_clustering_mode = streaming_replication");
  }

  void reject(const std::vector<Conflict>& conflicts) {
    for (const Conflict& conflict : conflicts) {
      conflict.parameter.empty() ? error(request_.path, 0, conflict.message)
                                 : error_in(conflict.parameter, conflict.message);
    }
  }

  // A value that is wrong, found when all are known: with the place that NAME has it from.
  void error_in(const std::string& name, const std::string& message) {
    const auto source = config_.sources.find(name);
    const std::string place = source != config_.sources.end() ? source->second : request_.path;
    const std::size_t colon = place.rfind(':');
    int line = 0;
    const char* end = place.data() + place.size();
    const bool in_file = colon != std::string::npos &&
                         std::from_chars(place.data() + colon + 1, end, line).ptr == end;
    error(in_file ? place.substr(0, colon) : place, in_file ? line : 0,
          fmt::format("{}: {}", name, message));
  }

  // An empty host name is a socket directory as Pgpool-II has it; one that is not there was
  // forgotten.
  void check_nodes() {
    for (std::size_t id = 0; id < config_.backends.size(); ++id) {
      const auto host = places_.find(fmt::format("backend_hostname{}", id));
      const auto port = places_.find(fmt::format("backend_port{}", id));
      const bool is_used = config_.backends[id].is_configured();
      if (host != places_.end() && port == places_.end() && !is_used)
        warn(host->second.file, host->second.line,
             fmt::format("node {0} is not used, because backend_port{0} is not set", id));
      if (!is_used || indexed_.has_host(static_cast<int>(id))) continue;
      const Place place = port != places_.end() ? port->second : Place{request_.path, 0, ""};
      error(
          place.file, place.line,
          fmt::format(
              "backend_port{0} is set, but backend_hostname{0} is not (write '' for the socket in /tmp)",
              id));
    }
  }

  void notice(std::string text) { outcome_.notices.push_back(std::move(text)); }

  void add_notices(const EnvironmentSettings& variables) {
    for (const Parameter& parameter : parameters()) {
      if (!config_.sources.contains(std::string(parameter.name))) continue;
      // Saying again what is the default asks for nothing that is missing.
      if (!differs(parameter, config_, defaults_)) continue;
      if (parameter.effect == Effect::Later)
        notice(fmt::format("parameter {} is not implemented and has no effect", parameter.name));
      if (parameter.effect == Effect::Retired) {
        notice(
            fmt::format("parameter {} has no effect: {}", parameter.name, parameter.documentation));
      }
    }
    for (const std::string& name : retired_names_)
      notice(
          fmt::format("parameter {} has no effect: {}", name, find_numbered(name)->documentation));
    for (std::string& text : find_surprises(config_)) notice(std::move(text));
    for (const std::string& name : variables.unknown) {
      notice(fmt::format("environment variable {} is ignored: there is no parameter of that name",
                         name));
    }
  }

  const LoadRequest& request_;
  const ReadFile& read_;
  const Config defaults_;
  Config config_;
  Indexed indexed_;
  LegacyParameters legacy_;
  LoadOutcome outcome_;
  std::size_t errors_ = 0;
  int files_ = 0;
  std::string ini_section_; // the current one
  bool has_main_section_ = false;
  std::vector<std::string> open_files_; // from the main file to the one that is read
  std::map<std::string, Place> places_; // of numbered parameters
  std::set<std::string> retired_names_;
};

tl::unexpected<Error> unreadable(std::string why) {
  return fail(make_error("F0000", std::move(why)));
}

} // namespace

Result<std::string> read_file(const std::string& path) {
  std::error_code error;
  const std::filesystem::file_status status = std::filesystem::status(path, error);
  if (error) return unreadable(error.message());
  if (std::filesystem::is_directory(status)) return unreadable("it is a directory");
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  if (!file) return unreadable(std::generic_category().message(errno));
  std::string text;
  std::array<char, 65536> chunk{};
  while (file.read(chunk.data(), chunk.size()) || file.gcount() > 0) {
    text.append(chunk.data(), static_cast<std::size_t>(file.gcount()));
    // it may be a device
    if (text.size() > kMaxFileBytes) return unreadable("it is larger than 16 MB");
  }
  return text;
}

std::string Config::resolve_path(std::string_view name) const {
  if (name.empty() || name.front() == '/') return std::string(name);
  return (std::filesystem::path(directory) / name).string();
}

std::optional<ConfError> nothing_to_serve(const Config& config) {
  // PgBouncer also starts with an empty [databases] section.
  if (has_nodes(config) || config.dialect == Dialect::PgBouncer ||
      std::ranges::any_of(config.settings.databases,
                          [](auto& entry) { return entry.second.host.has_value(); }))
    return std::nullopt;
  return ConfError{config.file, 0,
                   "no backend node is configured; set backend_hostname0 and backend_port0"};
}

LoadRequest reload_request(const Config& running, SettingPairs console) {
  return {running.file,      pgweir_environment(), running.overrides, running.dialect,
          running.directory, std::move(console),   cpu_quota()};
}

LoadOutcome load_with(const LoadRequest& request, const ReadFile& read) {
  return Load(request, read).run();
}

LoadOutcome load(const LoadRequest& request) {
  return load_with(request, read_file);
}

std::map<std::string, std::string> pgweir_environment() {
  std::map<std::string, std::string> variables;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::size_t equals = text.find('=');
    if (!text.starts_with("PGWEIR_") || equals == std::string_view::npos) continue;
    variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return variables;
}

} // namespace weir::config
