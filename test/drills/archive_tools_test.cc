// A rewind takes the WAL that the new primary has recycled from pgBackRest or Barman.
#include <fmt/format.h>

#include <fstream>

#include "test/support/rejoin_fixture.h"

namespace weir::test::rejoining {
namespace {

class ArchiveToolsTest : public RejoinFixture {
protected:
  // As the servers' user.
  void shell(const std::string& script) const {
    SpawnOptions options;
    options.argv = {"/bin/sh", "-ec", script};
    options.folder = folder_;
    const Output output = run(options);
    EXPECT_EQ(output.code, 0) << script << '\n' << output.out;
  }
  void use_archive(int node, const std::string& archive, const std::string& restore) {
    std::ofstream(data(node) + "/postgresql.conf", std::ios::app)
        << fmt::format("archive_mode = on\nwal_keep_size = 0\narchive_command = '{}'\n"
                       "restore_command = '{}'\n",
                       archive, restore);
    cluster_.stop(node);
    cluster_.start(node);
  }
  void expect_rewind_from_archive() {
    allow_rewind();
    fail_over();
    std::string first;
    for (int segment = 0; segment < 3; ++segment) {
      sql(1, "SELECT txid_current()");
      const std::string name = sql(1, "SELECT pg_walfile_name(pg_switch_wal() - 1)");
      if (first.empty()) first = name;
    }
    expect_soon("the new primary has recycled its first segment", [&] {
      sql(1, "CHECKPOINT");
      return !fs::exists(data(1) + "/pg_wal/" + first);
    });
    const Output output = rejoin(0);
    ASSERT_TRUE(ends(output, 0, "running pg_rewind"));
    EXPECT_EQ(output.out.find("pg_basebackup"), std::string::npos) << output.out;
    expect_follows(0, "new");
  }

  const std::string folder_ = cluster_.socket_folder();
};

TEST_F(ArchiveToolsTest, pgbackrest) {
  for (const int node : {0, 1}) {
    const std::string file = fmt::format("{}/pgbackrest{}.conf", folder_, node);
    write_file(file, fmt::format("[global]\nrepo1-path={0}/repo\nlock-path={0}/locks\n"
                                 "log-level-file=off\n[main]\npg1-path={1}\npg1-port={2}\n"
                                 "pg1-socket-path={0}\npg1-user=postgres\n",
                                 folder_, data(node), cluster_.port(node)));
    give_to_server_user(file);
    const std::string command = "/usr/bin/pgbackrest --stanza=main --config=" + file;
    if (node == 0) shell("mkdir repo; " + command + " stanza-create");
    use_archive(node, command + " archive-push %p", command + " archive-get %f %p");
  }
  expect_rewind_from_archive();
}

TEST_F(ArchiveToolsTest, barman) {
  const std::string file = folder_ + "/barman.conf";
  shell(fmt::format("mkdir -p barman/main/incoming; cat > {1} <<END\n[barman]\n"
                    "barman_user = $(id -un)\nbarman_home = {0}/barman\nlog_file = {0}/barman.log\n"
                    "[main]\nconninfo = {2}\narchiver = on\nssh_command = true\nEND",
                    folder_, file, cluster_.conninfo(1, "postgres", "postgres")));
  const std::string command = "/usr/bin/barman -c " + file;
  for (const int node : {0, 1})
    use_archive(
        node,
        fmt::format("cp %p {}/barman/main/incoming/%f && {} archive-wal main", folder_, command),
        command + " get-wal main %f > %p || { rm -f %p; exit 1; }");
  expect_rewind_from_archive();
}

} // namespace
} // namespace weir::test::rejoining
