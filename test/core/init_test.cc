// The file of "pgweir init" is the starting point of the other real-server tests.
#include <boost/algorithm/string/trim.hpp>
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <sstream>

#include "test/support/init_settings.h"

namespace weir::test {
namespace {

Settings parameters_of(const std::string& text) {
  Settings settings;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    line.erase(std::min(line.find('#'), line.size()));
    if (const std::size_t equals = line.find('='); equals != std::string::npos)
      settings[boost::trim_copy(line.substr(0, equals))] =
          boost::trim_copy(line.substr(equals + 1));
  }
  return settings;
}

TEST(Init, writes_the_parameters_that_the_tests_start_from) {
  const Cluster& cluster = Cluster::shared();
  const Pgweir files(cluster, {}, Pgweir::Unstarted{});
  const std::string file = files.folder() + "/new.conf";
  SpawnOptions how;
  how.argv = {files.binary(), "-f", file, "init",
              fmt::format("user=weir_check dbname=app host=127.0.0.1,127.0.0.1,127.0.0.1 "
                          "port={},{},{}",
                          cluster.port(0), cluster.port(1), cluster.port(2))};
  const Output output = run(how);
  ASSERT_EQ(output.code, 0) << output.out;

  EXPECT_EQ(parameters_of(read_file(file)), init_settings(cluster));
}

} // namespace
} // namespace weir::test
