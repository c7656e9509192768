#include <gtest/gtest.h>

#include "tools/init/init_rejoin.h"
#include "tools/rejoin/data_names.h"
#include "tools/rejoin/disk_space.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/wal_files.h"

namespace weir::rejoin {
namespace {

TEST(RejoinRulesTest, KnowsPostgresqlsNames) {
  for (const char* path :
       {"base", "base/5/16384_fsm.1", "base/5/t3_16390", "base/pgsql_tmp/x", "global/pg_control",
        "global/pg_internal.init.77", "pg_tblspc/7/PG_15_1/5/9", "pg_wal/00000002.history",
        "pg_wal/summaries/x", "pg_multixact/members/00A0", "pg_replslot/mine/state"})
    EXPECT_TRUE(is_postgres_path(path)) << path;
  for (const char* path :
       {"base/old", "base/5/16384.bak", "global/pg_control.old", "pg_wal/pg_archive",
        "pg_wal/lost+found", "pg_wal/000000010000000000000001.gz", "pg_xact/0000.orig"})
    EXPECT_FALSE(is_postgres_path(path)) << path;
  EXPECT_TRUE(is_tablespace_directory("PG_15_202209061", 15));
  EXPECT_FALSE(is_tablespace_directory("PG_15_202209061", 16));
  EXPECT_FALSE(is_tablespace_directory("PG_15_202209061.bak", 0));
}

TEST(RejoinRulesTest, OnlyCommonWalIsArchived) {
  const History local{{1, 0}, {2, 0x280'0000}, {4, 0x680'0000}};
  const History primary{{1, 0}, {2, 0x280'0000}, {3, 0x580'0000}};
  const std::map<std::string, bool> cases{{"000000010000000000000001", true},
                                          {"000000010000000000000002.partial", true},
                                          {"000000010000000000000003", false},
                                          {"00000002.history", true},
                                          {"000000020000000000000002", true},
                                          {"000000020000000000000004", true},
                                          {"000000020000000000000004.00000028.backup", true},
                                          {"000000020000000000000005", false},
                                          {"00000004.history", false},
                                          {"000000040000000000000006", false}};
  for (const auto& [name, common] : cases) {
    const auto file = parse_wal_name(name, 1U << 24U);
    EXPECT_TRUE(file && is_common_wal(*file, local, primary) == common) << name;
  }
  EXPECT_FALSE(parse_wal_name("archive_status", 1));
  EXPECT_EQ(wal_command("cp %p '%f' %%f %x %", "F", "P"), "cp P 'F' %f %x %");
}

TEST(RejoinRulesTest, EachFileSystemMustFitEachStep) {
  const Disk small{"small", 1, 10};
  const Disk same{"same", 1, 10};
  const Disk large{"large", 2, 1000};
  const std::vector<std::pair<std::vector<DiskStep>, std::string>> cases{
      {{{small, 10}, {large, 900}}, ""},
      {{{large, 0, 50}, {small, 11}}, "small"},
      {{{small, 6}, {same, 6}}, "same"},
      {{{small, 0, 5}, {same, 15}}, ""},
      {{{same, 15}, {small, 0, 5}}, "same"}};
  for (const auto& [steps, full] : cases)
    EXPECT_EQ(first_shortage(steps).value_or(Shortage{}).path, full);
}

TEST(RejoinRulesTest, ALocalErrorIsNotAnAbsentServer) {
  for (const char* text :
       {"failed: Connection refused", "failed: timeout expired", "failed: Network is unreachable"})
    EXPECT_TRUE(is_network_error(text)) << text;
  for (const char* text :
       {"invalid sslmode value", "failed: Permission denied",
        "failed: Connection refused ... failed: root certificate file \"x\" does not exist"})
    EXPECT_FALSE(is_network_error(text)) << text;
}

TEST(RejoinRulesTest, AFailedHandshakeIsNotARefusedLogin) {
  for (const char* text : {"failed: SSL error: certificate verify failed",
                           "failed: SSL error: sslv3 alert certificate expired"})
    EXPECT_TRUE(is_handshake_error(text)) << text;
  for (const char* text :
       {"failed: root certificate file \"x\" does not exist",
        "failed: SSL error: tlsv1 alert ... failed: FATAL: no pg_hba.conf entry"})
    EXPECT_FALSE(is_handshake_error(text)) << text;
}

TEST(RejoinRulesTest, RecoveryTargetsAreNotPassedToTheNextStart) {
  EXPECT_EQ(without_recovery_targets(
                {"-c", "recovery_target_time=1", "-c", "port=1", "--recovery-target=immediate"}),
            (std::vector<std::string>{"-c", "port=1"}));
}

TEST(RejoinRulesTest, InitWritesOnePortAndReadableTlsFiles) {
  tools::InitPlan plan;
  plan.nodes = {{"a", 5433, "", true}, {"b", 5433, "", true}};
  plan.tls = {"verify-full", "/etc/pgweir/ca.crt", "/etc/ssl/own.crt", ""};
  const Settings file = parse_conninfo(tools::rejoin_file(plan, "x")).value_or(Settings{});
  EXPECT_EQ(value_of(file, "port"), "5433");
  EXPECT_EQ(value_of(file, "sslcert"), "/etc/ssl/own.crt");
  EXPECT_EQ(value_of(file, "sslrootcert"), "/etc/postgresql/pgweir-rejoin-ca.crt");
  EXPECT_EQ(addresses_in({{"host", "a,b,c"}, {"port", "7,7"}}),
            (std::vector<Address>{{"a", "7"}, {"b", "7"}, {"c", "7"}}));
}

} // namespace
} // namespace weir::rejoin
