// An unmodified Django project, in clients/django, with standbys that lag by 100 ms.
#include <gtest/gtest.h>

#include "test/support/paths.h"
#include "test/support/pgweir.h"
#include "test/support/replay.h"

namespace weir::test {
namespace {

class DjangoTest : public testing::TestWithParam<const char*> {
protected:
  void manage(std::vector<std::string> arguments) {
    SpawnOptions options;
    options.argv = {"/usr/bin/python3", "-B", source_dir() + "/test/frameworks/django/manage.py"};
    options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
    options.as_server_user = false;
    options.environment = {{"PGHOST", "127.0.0.1"},
                           {"PGPORT", std::to_string(weir_.port())},
                           {"PGUSER", "postgres"},
                           {"PGDATABASE", "app2"}};
    const Output output = run(options);
    EXPECT_EQ(output.code, 0) << arguments.front() << ":\n" << output.out;
  }

  Cluster cluster_;
  Pgweir weir_{cluster_, {{"causal_reads", "global"}, {"pool_mode", GetParam()}}};
};

INSTANTIATE_TEST_SUITE_P(Pooling, DjangoTest, testing::Values("session", "transaction"),
                         [](const auto& mode) { return std::string(mode.param); });

TEST_P(DjangoTest, migrates_serves_and_tests) {
  for (const int node : {1, 2}) delay_replay(cluster_, node, "100ms");
  manage({"migrate"});
  manage({"shell", "-c", "from blog.visit import visit\nfor i in range(20): visit(f'user{i}')"});
  // On a fast machine, every read of a visit follows a write by less than the lag.
  expect_soon("a read on a standby", [&] {
    manage({"shell", "-c",
            "from django.contrib.auth.models import User\nUser.objects.get(username='user19')"});
    return weir_.nodes_of("FROM \"").back() > 0;
  });
  manage({"test", "--noinput", "blog"});
}

} // namespace
} // namespace weir::test
