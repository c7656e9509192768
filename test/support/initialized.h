// The README's installation: "pgweir init --auto-promote", and its SQL on the primary.
#pragma once

#include <gtest/gtest.h>

#include "test/support/pgweir.h"

namespace weir::test {

struct InitOptions {
  bool auto_promote = true;
  std::string extra_port{}; // of a fourth node
};

// Returns init's configuration, changed only to use the port and folder of `weir`.
inline std::string initialize(const Cluster& cluster, const Pgweir& weir,
                              const InitOptions& options = {}) {
  std::string hosts = "127.0.0.1";
  std::string ports = std::to_string(cluster.port(0));
  for (const std::string& port :
       {std::to_string(cluster.port(1)), std::to_string(cluster.port(2)), options.extra_port}) {
    if (port.empty()) continue;
    hosts += ",127.0.0.1";
    ports += "," + port;
  }
  SpawnOptions how;
  how.argv = {
      "/bin/sh",
      "-c",
      R"(rm pgweir.conf; "$0" -f pgweir.conf init $4 "$1" > roles.sql && "$2" -Xq -f roles.sql "$3")",
      weir.binary(),
      "user=postgres dbname=app host=" + hosts + " port=" + ports,
      postgres_bin() + "/psql",
      cluster.conninfo(0, "postgres"),
      options.auto_promote ? "--auto-promote" : ""};
  how.folder = weir.folder();
  const Output set_up = run(how);
  EXPECT_EQ(set_up.code, 0) << set_up.out;
  EXPECT_NE(set_up.out.find("pgweir console -f " + weir.config_file()), std::string::npos)
      << set_up.out;
  cluster.wait_replayed();
  return read_file(weir.config_file()) + "port = " + std::to_string(weir.port()) +
         "\nhttp_port = 0\npcp_listen_addresses = ''\npcp_socket_dir = ''\nwork_dir = '" +
         weir.folder() + "'\nunix_socket_directories = '" + weir.folder() + "'\n";
}

} // namespace weir::test
