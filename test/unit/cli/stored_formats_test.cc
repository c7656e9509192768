// What each release has stored must open. test/samples/README.md says what happened before.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "cluster/status_file.h"
#include "common/auth/md5_password.h"
#include "common/auth/password_file.h"
#include "common/config/loader.h"
#include "test/support/paths.h"
#include "test/support/scoped_folder.h"
#include "tools/deploy/bundle.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/workspace.h"
#include "watchdog/agreement/member_checks.h"

namespace weir::test {
namespace {

constexpr int kLatestFormat = 7;

std::string sample(int format, std::string_view name) {
  const std::string path = fmt::format("{}/test/samples/format{}/{}", source_dir(), format, name);
  std::string text = read_file(path);
  EXPECT_NE(text, "") << path;
  return text;
}

std::vector<config::BackendConfig> servers(int format) {
  std::vector<config::BackendConfig> all(3);
  for (std::size_t id = 0; id < all.size(); ++id) {
    all[id].hostname = format == 1 ? "127.0.0.1" : fmt::format("10.0.0.1{}", id);
    all[id].port = format == 1 ? 25700 + static_cast<int>(id) : 5432;
  }
  return all;
}

// Each suite begins with the first format that has its samples.
class Sample : public testing::TestWithParam<int> {
protected:
  static int format() { return GetParam(); }
  static std::string stored(std::string_view name) { return sample(format(), name); }
};
using StoredState = Sample;
using StoredHistory = Sample;
using StoredByRejoin = Sample;
using StoredExport = Sample;

TEST_P(StoredState, the_status_file_after_a_failover) {
  const std::string text = stored("pgpool_status");
  const auto nodes = servers(format());
  EXPECT_TRUE(cluster::may_describe(text, nodes));
  EXPECT_EQ(cluster::detached_in(text, nodes), (std::vector{0, 2}));
  EXPECT_EQ(cluster::fenced_in(text, nodes), std::vector{0});
  EXPECT_EQ(cluster::outdated_in(text, nodes), std::vector{0});
  EXPECT_EQ((shmem::Drain{cluster::drain_stamps_in(text, nodes).at(2)}.active()), format() >= 3);
  const auto primary = cluster::last_primary_in(text).value_or(cluster::LastPrimary{});
  EXPECT_EQ(primary.server, format() >= 2 ? "10.0.0.11:5432" : "");
  EXPECT_EQ(primary.timeline, format() >= 2 ? 2U : 0U);
}

TEST_P(StoredState, the_keys_in_etcd) {
  std::istringstream lines(stored("etcd_keys.tsv"));
  etcd::RangeAnswer answer;
  for (std::string key, value; std::getline(lines, key, '\t') && std::getline(lines, value);)
    answer.found.push_back({key, value, 4, 9, 0});
  const watchdog::ClusterState state = watchdog::read_cluster({"/pgweir/", 3}, answer, {});
  EXPECT_TRUE(state.damaged.empty());
  EXPECT_EQ(state.member(state.leader.value().member)->record.primary, 1);
  EXPECT_EQ(state.left, std::set{format() == 1 ? 1 : 2});
  EXPECT_TRUE(state.agreed.node(0).fenced);
  EXPECT_TRUE(state.agreed.node(2).detached);
  EXPECT_EQ(to_text(state.agreed), answer.found.at(0).value);
  const std::string status = stored("pgpool_status");
  EXPECT_EQ(state.pause_stamp, cluster::pause_stamp_in(status));
  EXPECT_EQ(state.synchronous.view().ends_with(" 1 db1 ;"), format() >= 4);
  EXPECT_EQ(state.member(0)->record.drains.size(), format() >= 3 ? 1U : 0U);
  EXPECT_EQ(watchdog::old_member_refusal(state).empty(), format() >= 4);
}

TEST_P(StoredHistory, every_line_is_written_back_unchanged) {
  for (const char* name : {"pgpool_status", "pgpool_status.paused", "pgpool_status.single"}) {
    const std::string text = stored(name);
    EXPECT_EQ(cluster::history_text(cluster::last_primary_in(text), cluster::pause_stamp_in(text)) +
                  cluster::synchronous_text(cluster::synchronous_in(text)) +
                  cluster::own_list_text(cluster::own_list_in(text)),
              text.substr(text.find("# primary:")));
  }
}

TEST_P(StoredHistory, a_pause_and_the_synchronous_standbys) {
  const std::string paused = stored("pgpool_status.paused");
  EXPECT_EQ(cluster::pause_stamp_in(paused) % 2, 1);
  EXPECT_EQ(cluster::detached_in(paused, servers(format())), std::vector{2});
  const std::string single = stored("pgpool_status.single");
  EXPECT_TRUE(cluster::last_primary_in(single).value().synchronous);
  EXPECT_EQ(cluster::synchronous_in(single).set.names.size(), format() >= 4 ? 2U : 0U);
  EXPECT_EQ(cluster::own_list_in(single), format() >= 5 ? "FIRST 1 (db1, db2)" : "");
}

TEST_P(StoredHistory, the_passwords_of_init) {
  const std::string text = stored("pool_passwd");
  const auth::PasswordFile file = auth::parse_password_file("pool_passwd", text, "");
  const auto line_of = [&](const std::string& user) {
    return fmt::format("{}:{}\n", user, file.find(user)->plain());
  };
  EXPECT_EQ(line_of("pgweir") + line_of("pgweir_auth"), text);
}

TEST(StoredPasswords, of_pg_enc_and_pg_md5) {
  const auth::PasswordFile file =
      auth::parse_password_file("pool_passwd", sample(7, "pool_passwd.tools"), "sample key");
  EXPECT_TRUE(file.warnings.empty());
  EXPECT_EQ(file.find("aes")->plain(), "aes password");
  for (const char* user : {"md5", "quoted:name"}) {
    const auth::Secret& secret = *file.find(user);
    EXPECT_EQ(secret.kind(), auth::Secret::Kind::Md5);
    EXPECT_EQ(secret.md5_hash(), auth::md5_hash("md5 password", user));
  }
}

TEST_P(StoredByRejoin, the_servers_and_the_login) {
  const rejoin::Settings conninfo = rejoin::parse_conninfo(stored("rejoin.conf")).value();
  EXPECT_EQ(rejoin::addresses_in(conninfo).value(),
            (std::vector<rejoin::Address>{
                {"10.0.0.10", "5432"}, {"10.0.0.11", "5432"}, {"10.0.0.12", "5432"}}));
  const std::string settings = stored("postgresql.auto.conf");
  const rejoin::Settings upstream =
      rejoin::primary_conninfo_in(rejoin::setting_in(settings, "primary_conninfo"));
  EXPECT_EQ(upstream.at("host"), "10.0.0.11");
  if (format() == 3)
    EXPECT_EQ(upstream.at("password"), conninfo.at("password"));
  else
    EXPECT_EQ(stored("pgweir_rejoin.pgpass"), rejoin::passfile_line(conninfo));
}

TEST_P(StoredByRejoin, the_slot_and_the_mark) {
  std::istringstream names(stored("slots.txt"));
  std::string slot;
  std::string mark;
  names >> slot >> mark;
  EXPECT_EQ(rejoin::setting_in(stored("postgresql.auto.conf"), "primary_slot_name"), slot);
  EXPECT_EQ(rejoin::mark_timeline(mark, "primary"), format() >= 4 ? 2U : 0U);
}

TEST_P(StoredByRejoin, an_interrupted_run_gives_the_data_back) {
  const ScopedFolder data("workspace");
  std::istringstream entries(stored("workspace.txt"));
  std::vector<std::string> staged;
  for (std::string type, path; entries >> type >> path;) {
    if (type == "d")
      std::filesystem::create_directory(data.path(path));
    else
      data.write(path, "15\n");
    if (path.starts_with("pgweir_rejoin/old/")) staged.push_back(path.substr(path.rfind('/') + 1));
  }
  const rejoin::Workspace workspace(data.path());
  EXPECT_FALSE(std::filesystem::exists(data.path("global")));
  workspace.recover();
  workspace.remove();
  staged.insert(staged.end(), {"global", "pg_notes"});
  for (const std::string& name : staged)
    EXPECT_TRUE(std::filesystem::exists(data.path(name))) << name;
}

TEST_P(StoredExport, for_a_proxy) {
  const deploy::Bundle bundle = deploy::read_bundle(stored("export.json")).value();
  EXPECT_EQ(bundle.target, deploy::Bundle::For::Proxy);
  EXPECT_EQ(bundle.members, (std::vector<std::string>{"10.0.0.2", "10.0.0.3"}));
  EXPECT_EQ(bundle.files.at("pool_passwd"), stored("pool_passwd"));
  EXPECT_EQ(deploy::bundle_text(bundle), stored("export.json"));
  const ScopedFolder folder("export");
  for (const auto& [name, text] : bundle.files) folder.write(name, text);
  const auto loaded = config::load({folder.path("pgweir.conf"), {}, {}});
  ASSERT_TRUE(loaded.config) << config::conf_error_text(loaded.errors.front());
  EXPECT_EQ(loaded.config->delegate_ip, "10.0.0.100");
}

TEST_P(StoredExport, for_a_server) {
  const deploy::Bundle bundle = deploy::read_bundle(stored("export_server.json")).value();
  EXPECT_EQ(bundle.target, deploy::Bundle::For::Server);
  EXPECT_EQ(bundle.files.at("rejoin.conf"), stored("rejoin.conf"));
}

auto formats_from(int first) {
  return testing::Range(first, kLatestFormat + 1);
}
INSTANTIATE_TEST_SUITE_P(format, StoredState, formats_from(1), testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(format, StoredHistory, formats_from(2), testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(format, StoredByRejoin, formats_from(3),
                         testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(format, StoredExport, formats_from(4), testing::PrintToStringParamName());

} // namespace
} // namespace weir::test
