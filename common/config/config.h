// One immutable configuration, expanded from parameters.def. Handed on as shared_ptr<const Config>;
// a reload makes a new one beside it. Times and sizes are in the parameter's own unit
// (doc/reference/parameters.md).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/config/section_settings.h"

namespace weir::config {

struct BackendConfig {
  std::string hostname;  // name, address or socket directory
  std::int64_t port = 0; // 0: this node id is not used
  double weight = 0;
  std::string data_directory;
  std::string application_name;
  std::string site;
  std::int64_t promote_priority = 1; // 0: it is never promoted without being named
  bool allow_to_failover = true;
  bool always_primary = false;
  bool discovered = false;                // found by backend_discovery, and not in the file
  std::int64_t connect_timeout = 10000;   // ms
  std::int64_t health_check_period = 0;   // s
  std::int64_t health_check_timeout = 20; // s
  std::int64_t health_check_max_retries = 0;
  std::int64_t health_check_retry_delay = 1; // s
  std::string health_check_user;
  std::string health_check_password;
  std::string health_check_database;

  bool is_configured() const { return port != 0; }
  // As backend_flag is written.
  std::string flags() const {
    const std::string failover = allow_to_failover ? "ALLOW_TO_FAILOVER" : "DISALLOW_TO_FAILOVER";
    return always_primary ? failover + "|ALWAYS_PRIMARY" : failover;
  }
};

// One pgweir of several, as the watchdog knows them.
struct PgweirConfig {
  std::string hostname; // empty: this number is not used
  std::int64_t wd_port = 9000;
  std::int64_t pgpool_port = 9999;
  bool operator==(const PgweirConfig&) const = default;
};

// name -> key/value pairs of one line of [databases], [users], ...
using SectionEntries = SharedMap<SettingPairs>;

namespace detail {
using BOOL = bool;
using INT = std::int64_t;
using REAL = double;
using TEXT = std::string;
using SECRET = std::string;
using OCTAL = std::int64_t;
using ENUM = std::string; // one of the choices in the table, in lower case
using LIST = std::vector<std::string>;
using QUERIES = std::vector<std::string>;
} // namespace detail

// The syntax and the defaults of a configuration file.
enum class Dialect : std::uint8_t { Native, PgBouncer };
// The value of the line `dialect` in the main file. Both have the syntax and defaults of Native.
enum class StatedDialect : std::uint8_t { Pgweir, Pgpool };

struct Config {
#define PARAM(kind, name, ...) detail::kind name{};
#include "common/config/parameters.def"
#undef PARAM

  std::vector<BackendConfig> backends; // by node id
  std::vector<PgweirConfig> pgweirs;   // by the number in their pgpool_node_id
  std::optional<int> own_member;       // this machine's number, if wd_hostname implies it
  // "databases", "users", "pools", "tenants", "peers", as written
  std::map<std::string, SectionEntries> sections;
  SectionTables settings; // the same, checked and typed

  Dialect dialect = Dialect::Native;
  std::optional<StatedDialect> stated_dialect;
  std::string file;      // as given
  std::string directory; // where relative names are looked for
  // parameter -> "file:line", "environment", "command line"
  SharedMap<std::string> sources;
  std::map<std::string, std::string> overrides; // of the command line: a reload keeps them

  std::string source_of(const std::string& name, const std::string& unset = "default") const {
    return sources.contains(name) ? sources.at(name) : unset;
  }
  // NAME relative to the configuration's directory; empty stays empty.
  std::string resolve_path(std::string_view name) const;
};

} // namespace weir::config
