// Connection strings, and the texts that PostgreSQL's programs read and write. Pure.
#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "tools/rejoin/decision.h"

namespace weir::rejoin {

using Settings = std::map<std::string, std::string>;

inline constexpr std::array kTlsFileKeywords{"sslrootcert", "sslcert", "sslkey"};

// Empty if there is none.
std::string value_of(const Settings& settings, const std::string& name);
// The leading decimal number, or 0.
std::uint64_t number_in(std::string_view text);

// A libpq connection string. Lines that start with # are comments. The error never quotes `text`.
Result<Settings> parse_conninfo(std::string_view text);
// A server's primary_conninfo, also with keywords that this libpq lacks. Empty if it is malformed.
Settings primary_conninfo_in(std::string_view text);
std::string format_conninfo(const Settings& settings);
// The servers that `conninfo` lists.
Result<std::vector<Address>> addresses_in(const Settings& conninfo);
// `conninfo` for one server only.
Settings at_address(Settings conninfo, const Address& address);
// HOST, HOST:PORT or [HOST]:PORT. Without a port, that of the same host in `listed` applies.
Address parse_address(std::string_view text, const std::vector<Address>& listed);

// The user and password of `conninfo` for any server, because the primary changes.
std::string passfile_line(const Settings& conninfo);
// Whether libpq's message means that the server is away. Any other error, such as an unreadable
// certificate, says nothing about the server.
bool is_network_error(std::string_view message);
// The TLS handshake has failed, and no server has refused the login itself.
bool is_handshake_error(std::string_view message);

// N if `slot` is the mark pgweir_KIND_N (cluster/nodes/primary_mark.h), otherwise 0.
std::uint64_t mark_timeline(std::string_view slot, std::string_view kind);
// `state` is the content of pg_replslot/NAME/state.
bool is_logical_slot(std::string_view state);
// The arguments of postgres without those that set a recovery target.
std::vector<std::string> without_recovery_targets(const std::vector<std::string>& arguments);

// The lines of pg_controldata's output by their labels. Empty if the control file is damaged.
Settings parse_control_data(std::string_view text);
// Whether those lines show wal_log_hints or data checksums. pg_rewind needs one of them.
bool logs_hint_bits(const Settings& control);

// The words of postmaster.opts: the program, then its arguments.
std::vector<std::string> parse_postmaster_options(std::string_view text);

// The last value of `name` in the text of postgresql.auto.conf. Empty if there is none.
std::string setting_in(std::string_view text, std::string_view name);
std::string setting_line(std::string_view name, std::string_view value);
// postgresql.auto.conf with `settings`.
std::string with_settings(std::string_view text, const Settings& settings);
// The same, and without what would keep a standby from following the
// primary or from accepting writes after a promotion.
std::string standby_auto_conf(std::string_view text, const Settings& settings);

// The value of wal_keep_size with which rejoin keeps a shutdown from removing WAL.
inline constexpr const char* kKeepAllWal = "2097150MB";

} // namespace weir::rejoin
