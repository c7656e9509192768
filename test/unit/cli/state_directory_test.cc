#include "parent/state_directory.h"

#include <gtest/gtest.h>

#include "test/unit/parent/scratch_file.h"

namespace weir::cli {
namespace {

namespace fs = std::filesystem;
using Paths = std::vector<fs::path>;

TEST(StateDirectory, candidates) {
  EXPECT_EQ(state_candidates({}, "/srv/u", 9999),
            (Paths{"/var/lib/pgweir/9999", "/srv/u/.local/state/pgweir/9999"}));
  EXPECT_EQ(state_candidates({{"STATE_DIRECTORY", "/a:/b"}, {"XDG_STATE_HOME", "/x"}}, "/srv/u", 1),
            (Paths{"/a/1", "/var/lib/pgweir/1", "/x/pgweir/1"}));
  EXPECT_EQ(state_candidates({{"STATE_DIRECTORY", "relative"}}, "", 1), Paths{"/var/lib/pgweir/1"});
}

TEST(StateDirectory, one_that_is_in_use_is_kept_when_a_better_one_appears) {
  const ScratchDirectory folder;
  folder.write("file", "");
  const Paths candidates{folder.path("file/1"), folder.path("better/1"), folder.path("used/1")};
  EXPECT_EQ(choose_state_directory(candidates), candidates[1]);
  fs::create_directories(candidates[2]);
  EXPECT_EQ(choose_state_directory(candidates), candidates[2]);
  EXPECT_EQ(choose_state_directory({candidates[0]}), std::nullopt);
}

TEST(StateDirectory, only_this_instances_state_is_taken_over_and_only_once) {
  const ScratchDirectory old;
  const std::string status = "down\nup\n# servers: db0:5432 db1:5432\n# overtaken: 0\n";
  old.write("pgpool_status", status);
  fs::create_directories(old.path("pgweir_etcd/data"));
  old.write("pgweir_etcd/url", "https://weir-a:9000\n");
  old.write("pgweir_etcd/data/log", "entries");
  config::Config config;
  config.work_dir = old.path("");
  config.wd_etcd_directory = "pgweir_etcd";
  config.backends.resize(1);
  config.backends[0].hostname = "another";
  config.backends[0].port = 5432;
  config.pgweirs.resize(1);
  config.pgweirs[0].hostname = "weir-a";
  config.pgweirs[0].wd_port = 9100;

  const ScratchDirectory state;
  ASSERT_TRUE(create_state_directory(state.path("other"), config, 0));
  EXPECT_TRUE(fs::is_empty(state.path("other")));

  config.backends[0].hostname = "db1";
  config.pgweirs[0].wd_port = 9000;
  ASSERT_TRUE(create_state_directory(state.path("own"), config, 0));
  EXPECT_EQ(state.read("own/pgpool_status"), status);
  EXPECT_EQ(state.read("own/pgweir_etcd/data/log"), "entries");
  EXPECT_FALSE(old.has("pgweir_etcd"));

  state.write("own/pgpool_status", "up\nup\n");
  ASSERT_TRUE(create_state_directory(state.path("own"), config, 0));
  EXPECT_EQ(state.read("own/pgpool_status"), "up\nup\n");
}

TEST(StateDirectory, volatile_places) {
  for (const char* path : {"/tmp", "/tmp/", "/run/pgweir", "/var/lib/../run/x"})
    EXPECT_TRUE(is_volatile(path)) << path;
  for (const char* path : {"/var/tmp", "/tmpdata", "/var/lib/pgweir"})
    EXPECT_FALSE(is_volatile(path)) << path;
}

} // namespace
} // namespace weir::cli
