// The short sample configuration. Unlike the others, it is not made from the parameter table.
#include "common/config/reference/describe.h"

namespace weir::config {

std::string minimal_conf() {
  return "# One primary and two standbys. Reads are balanced across all three nodes; all other statements\n"
         "# go to the current primary. See pgweir.conf.sample for the other parameters and their defaults.\n"
         "listen_addresses = 'localhost'\n"
         "port = 9999\n"
         "unix_socket_directories = '/tmp'\n"
         "pid_file_name = 'pgweir.pid'        # paths are relative to this file's directory\n"
         "pool_passwd = 'pool_passwd'         # one user:secret per line, or PgBouncer's \"user\" \"secret\"\n"
         "\n"
         "# User for node checks and catalog queries. It should be a member of pg_monitor.\n"
         "sr_check_user = 'pgweir'\n"
         "sr_check_database = 'postgres'\n"
         "auto_promote = off                  # on: promote a standby when the primary fails\n"
         "causal_reads = global               # strict with several proxies\n"
         "\n"
         "backend_hostname0 = '192.0.2.10'\n"
         "backend_port0 = 5432\n"
         "backend_weight0 = 1\n"
         "\n"
         "backend_hostname1 = '192.0.2.11'\n"
         "backend_port1 = 5432\n"
         "backend_weight1 = 1\n"
         "\n"
         "backend_hostname2 = '192.0.2.12'\n"
         "backend_port2 = 5432\n"
         "backend_weight2 = 1\n";
}

} // namespace weir::config
