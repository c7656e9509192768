// What pgweir tolerates in a file that was written for PgBouncer or Pgpool-II, because that program
// starts with it. pgweir's own files and the console's SET stay strict. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "common/config/parameter.h"

namespace weir::config {

// The line that states for which program the main file was written.
inline constexpr std::string_view kDialectLine = "dialect";
// Nothing if `value` is not valid for that line.
std::optional<StatedDialect> parse_dialect(std::string_view value);
// By the last such line of `text`. It decides how all other lines are read, wherever it stands.
std::optional<StatedDialect> dialect_stated_in(std::string_view text);

// Whether the main file states that dialect. If it states none: whether its name contains "pgpool",
// and it is not a pgbouncer.ini.
bool is_pgpool_file(const Config& config);
bool is_foreign_file(const Config& config);

// Whether clients or traffic could be left unprotected if a line for this parameter were ignored.
bool is_security_parameter(std::string_view name);

// For a value that set_parameter() refuses and the file's own program accepts: the closest valid
// value. `name` is the parameter's name in the file.
std::optional<std::string> closest_valid_value(const Config& config, const Parameter& parameter,
                                               std::string_view name, std::string_view text);

// PgBouncer reads the numbers of [databases], [users] and [peers] with atoi(). Cuts off the text
// that it ignores, and returns a warning for each cut.
std::vector<std::string> trim_section_numbers(SettingPairs& line);

// Whether connect_timeout limits only the TCP connection of a health check, as in Pgpool-II.
// health_check_timeout then limits logins.
inline bool has_tcp_connect_timeout(const Config& config) {
  return is_pgpool_file(config);
}
// The time for a client's new connection to `node`, including the login; 0 for the default.
std::int64_t login_timeout_ms(const Config& config, const BackendConfig& node);

// Sets the pool mode, sizes and timeouts on which a file of Pgpool-II relies. Call it before any
// setting.
void set_pgpool_defaults(Config& config);
// Every parameter at the default that it has in the file of `config`.
Config defaults_for(const Config& config);

// Changes those defaults that would contradict what the settings mean in Pgpool-II. Call it after
// all settings.
void keep_pgpool_meanings(Config& config);

// In Pgpool-II, ssl = on without a certificate encrypts only server connections. Changes `config`
// accordingly, and returns true if it did.
bool limit_ssl_to_servers(Config& config);

} // namespace weir::config
