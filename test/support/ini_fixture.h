// A pgweir that is started with a pgbouncer.ini, without backend nodes or a monitoring role.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "test/support/pgweir.h"

namespace weir::test {

class IniPgweir : public Pgweir {
public:
  // In `databases` and `main`, @0 to @2 stand for the host and port of a server.
  IniPgweir(const Cluster& cluster, const std::string& databases, const std::string& main = {})
      : Pgweir(cluster, {}, Unstarted{}), servers_(cluster) {
    add_file("userlist.txt",
             "\"app\" \"app secret\"\n\"postgres\" \"\"\n\"guest\" \"guest secret\"\n");
    write_ini(databases, main);
    launch_with({"pgbouncer.ini"});
    EXPECT_TRUE(wait_ready()) << log();
  }

  void write_ini(const std::string& databases, const std::string& main = {}) const {
    std::string text =
        "[databases]\n" + databases +
        "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = " + std::to_string(port()) +
        "\nunix_socket_dir = " + folder() + "\nwork_dir = " + folder() +
        "\npidfile = pgweir.pid\nauth_type = trust\nauth_file = userlist.txt\nadmin_users = postgres\n"
        "stats_users = app\npool_mode = transaction\nnum_init_children = 2\n" +
        main + "\n";
    for (std::size_t at = 0; (at = text.find('@')) != std::string::npos;)
      text.replace(at, 2,
                   "host=127.0.0.1 port=" + std::to_string(servers_.port(text[at + 1] - '0')));
    add_file("pgbouncer.ini", text);
    give_to_server_user(folder() + "/pgbouncer.ini");
    give_to_server_user(folder() + "/userlist.txt");
  }

  Answer admin(const std::string& command) const {
    return Connection(conninfo("postgres", "pgbouncer")).exec(command);
  }
  void must(const std::string& command) const {
    const Answer answer = admin(command);
    EXPECT_TRUE(answer.ok()) << command << ": " << answer.text();
  }
  // A cell of SHOW `what`, in the first row whose column `key` is `value`. Empty if there is none.
  std::string cell(const std::string& what, const std::string& key, const std::string& value,
                   const std::string& column) const {
    const Answer answer = admin("SHOW " + what);
    const auto index = [&answer](const std::string& name) {
      return static_cast<std::size_t>(std::ranges::find(answer.columns, name) -
                                      answer.columns.begin());
    };
    for (const Row& row : answer.rows) {
      if (row.at(index(key)) == value) return row.at(index(column)).value_or("");
    }
    return {};
  }
  bool has_waiter(const std::string& database) const {
    return expect_soon("a waiting client",
                       [&] { return cell("POOLS", "database", database, "cl_waiting") == "1"; });
  }

private:
  const Cluster& servers_;
};

inline bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

} // namespace weir::test
