#include <gtest/gtest.h>

#include "child/admin/exact_show.h"

namespace weir::admin {
namespace {

TEST(ExactPgBouncer, cloudnative_pg_gets_no_login_counts_by_default) {
  struct Case {
    const char* setting;
    const char* auth_user;
    std::size_t columns;
  };
  for (const Case& one : {Case{"auto", "", 25}, Case{"auto", "cnpg_pooler_pgbouncer", 23},
                          Case{"on", "cnpg_pooler_pgbouncer", 25}, Case{"off", "other", 23}}) {
    config::Config config;
    config.show_login_counts = one.setting;
    config.auth_user = one.auth_user;
    EXPECT_EQ(pgbouncer_columns(ConsoleShow::Stats, config).size(), one.columns)
        << one.setting << " " << one.auth_user;
  }
}

} // namespace
} // namespace weir::admin
