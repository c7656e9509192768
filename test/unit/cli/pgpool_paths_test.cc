#include "parent/pgpool_paths.h"

#include <gtest/gtest.h>

#include <set>

namespace weir::cli {
namespace {

PathTest only(std::set<std::string> paths) {
  return [paths = std::move(paths)](const std::string& path) { return paths.contains(path); };
}

TEST(PgpoolPathsTest, TheNamePgpoolFindsThePackagesFile) {
  const std::string debian = "/etc/pgpool2/pgpool.conf";
  EXPECT_EQ(default_config_file("/usr/sbin/pgpool", "own", only({debian})), debian);
  EXPECT_EQ(default_config_file("/usr/sbin/pgpool", "own", only({debian, "own"})), "own");
  EXPECT_EQ(default_config_file("/usr/sbin/pgpool", "own", only({})), "own");
  EXPECT_EQ(default_config_file("/usr/bin/pgweir", "own", only({debian})), "own");
}

TEST(PgpoolPathsTest, DebiansFileGetsDebiansDefaults) {
  config::Config loaded;
  loaded.file = "/etc/pgpool2/pgpool.conf";
  loaded.pid_file_name = "/var/run/pgpool/pgpool.pid";
  loaded.unix_socket_directories = loaded.pcp_socket_dir = {"/tmp"};
  loaded.sources["pcp_socket_dir"] = "pgpool.conf:1";
  const auto overrides = [&](std::set<std::string> writable) {
    config::Config config = loaded;
    use_debian_paths(config, only(std::move(writable)));
    return config.overrides;
  };
  using Map = std::map<std::string, std::string>;
  const Map::value_type sockets{"unix_socket_directories", "/tmp,/var/run/postgresql"};
  EXPECT_EQ(overrides({"/var/run/postgresql"}),
            (Map{{"pid_file_name", "/var/run/postgresql/pgpool.pid"}, sockets}));
  EXPECT_EQ(overrides({"/var/run/postgresql", "/var/run/pgpool"}), Map{sockets});
  EXPECT_EQ(overrides({}), Map{});
  loaded.file = "/etc/pgweir/pgweir.conf";
  EXPECT_EQ(overrides({"/var/run/postgresql"}), Map{});
}

} // namespace
} // namespace weir::cli
