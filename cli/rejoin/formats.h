// Connection strings, and the texts that PostgreSQL's programs read and write. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cli/rejoin/decision.h"
#include "common/base/result.h"

namespace weir::rejoin {

using Settings = std::map<std::string, std::string>;

// Empty if there is none.
std::string value_of(const Settings& settings, const std::string& name);
// The leading decimal number, or 0.
std::uint64_t number_in(std::string_view text);

// A libpq connection string. Lines that start with # are comments. The error never quotes `text`.
Result<Settings> parse_conninfo(std::string_view text);
std::string format_conninfo(const Settings& settings);
// The servers that `conninfo` lists.
Result<std::vector<Address>> addresses_in(const Settings& conninfo);
// `conninfo` for one server only.
Settings at_address(Settings conninfo, const Address& address);
// HOST, HOST:PORT or [HOST]:PORT. Without a port, that of the same host in `listed` applies.
Address parse_address(std::string_view text, const std::vector<Address>& listed);

// The lines of pg_controldata's output by their labels. Empty if the control file is damaged.
Settings parse_control_data(std::string_view text);

// The words of postmaster.opts: the program, then its arguments.
std::vector<std::string> parse_postmaster_options(std::string_view text);

// The last value of `name` in the text of postgresql.auto.conf. Empty if there is none.
std::string setting_in(std::string_view text, std::string_view name);
std::string setting_line(std::string_view name, std::string_view value);
// postgresql.auto.conf with `settings`, and without what would keep a standby from following the
// primary or from accepting writes after a promotion.
std::string standby_auto_conf(std::string_view text, const Settings& settings);

// The value of wal_keep_size with which rejoin keeps a shutdown from removing WAL.
inline constexpr const char* kKeepAllWal = "2097150MB";

} // namespace weir::rejoin
