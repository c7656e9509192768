// Debian's PgBouncer in transaction mode, as a pooler between pgweir and the servers.
#pragma once

#include <gtest/gtest.h>

#include "test/support/connection.h"
#include "test/support/scoped_folder.h"
#include "test/support/wait.h"

namespace weir::test {

class Bouncer {
public:
  // The arguments are lines of its two sections.
  explicit Bouncer(const std::string& databases, const std::string& settings = {}) {
    folder_.write("users.txt", "\"app\" \"\"\n\"weir_check\" \"\"\n\"postgres\" \"\"\n");
    folder_.write("pgbouncer.ini",
                  "[databases]\n" + databases + "\n[pgbouncer]\nlisten_port = " + port_ +
                      "\nlisten_addr = 127.0.0.1\nunix_socket_dir =\npool_mode = transaction\n"
                      "auth_type = trust\nauth_file = users.txt\nadmin_users = postgres\n" +
                      settings + "\n");
    SpawnOptions how = folder_.command({"/usr/sbin/pgbouncer", "pgbouncer.ini"});
    how.output = folder_.path("log");
    process_ = ChildProcess(how);
    EXPECT_TRUE(wait_until([&] { return Connection(console()).ok(); })) << log();
  }
  ~Bouncer() { process_.kill_and_reap(); }
  Bouncer(const Bouncer&) = delete;
  Bouncer(Bouncer&&) = delete;
  Bouncer& operator=(const Bouncer&) = delete;
  Bouncer& operator=(Bouncer&&) = delete;

  const std::string& port() const { return port_; }
  std::string console() const {
    return "host=127.0.0.1 user=postgres dbname=pgbouncer port=" + port_;
  }
  std::string log() const { return read_file(folder_.path("log")); }

private:
  ScopedFolder folder_{"bouncer"};
  std::string port_ = std::to_string(reserve_port());
  ChildProcess process_;
};

} // namespace weir::test
