// What "pgweir init" prepares for "pgweir rejoin": a role, a file and the steps for the database
// machines. "pgweir doctor" checks the same things. Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "tools/init/init_files.h"

namespace weir::tools {

inline constexpr const char* kRejoinRole = "pgweir_rejoin";
inline constexpr const char* kRejoinFile = "rejoin.conf"; // beside the configuration
// On the database machines. Debian's PostgreSQL creates it; elsewhere "pgweir prepare" does.
inline constexpr const char* kRejoinTlsDirectory = "/etc/postgresql";

// Where the database machines have the proxy's TLS file for this libpq keyword. PostgreSQL reads it
// there as its own user, which cannot enter the proxy's directory or a home directory.
std::string on_database_machine(std::string_view keyword, const std::string& file);

inline constexpr std::array kRewindFunctions{
    "pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)", "pg_read_binary_file(text)",
    "pg_read_binary_file(text, bigint, bigint, boolean)"};
// Lets `role`, an SQL identifier, call the functions that pg_rewind needs.
std::string rewind_grant_sql(std::string_view role);
// A boolean expression: whether `role`, an SQL expression, may call all of them.
std::string may_rewind_sql(std::string_view role);
// Admits `role` for replication and to `database`.
std::string rejoin_hba_line(const std::string& role, const std::string& database,
                            std::string_view type = "host", std::string_view network = "samenet");

// Creates the role, unless it exists.
std::string rejoin_role_sql(const InitPlan& plan, std::string_view secret);
// The text of rejoin.conf.
std::string rejoin_file(const InitPlan& plan, std::string_view password);
// For the operator. `path` is this machine's rejoin.conf, and `config_option` is " -f FILE" or
// empty.
std::string rejoin_steps(const InitPlan& plan, const std::string& path,
                         std::string_view config_option = {});

} // namespace weir::tools
