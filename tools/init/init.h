// "pgweir init": writes a configuration and a password file for an existing cluster, and prints the
// SQL for its roles on standard output. It uses only the privileges that its role has, changes no
// server and overwrites no file. Roles that exist keep their passwords, so a second proxy does not
// lock out the first.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace weir::tools {

struct InitOptions {
  std::string config_file;
  std::string conninfo;
  bool auto_promote = false;
  bool apply = false;
  std::string causal_reads; // empty: the default
  std::string site;
  std::vector<std::string> node_sites;   // HOST=SITE or HOST:PORT=SITE
  std::vector<std::string> patroni_urls; // empty: they are looked for, if Patroni runs
  std::string patroni_ca_file;
  std::string patroni_cert_file;
  std::string patroni_key_file;
  bool haproxy_ports = false;
  std::vector<std::string> members;
  std::string vip;
  std::vector<std::string> vip_names;
};

Status run_init(const InitOptions& options);

} // namespace weir::tools
