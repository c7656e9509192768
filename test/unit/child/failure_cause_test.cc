#include "child/login/failure_cause.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir::child {
namespace {

TEST(FailureCause, FollowsTheSqlstateAndTheStateOfTheLogin) {
  using enum shmem::LoginFailure;
  const std::vector<std::pair<RefusedLogin, shmem::LoginFailure>> cases{
      {{"28P01"}, Authentication},
      {{"28000"}, Authentication},
      {{"42501"}, Authentication},
      {{.sqlstate = "28000", .lacks_required_tls = true}, Tls},
      {{"3D000"}, Database},
      {{"55000"}, Database},
      {{.sqlstate = "57P03", .database_disabled = true}, Database},
      {{.sqlstate = "28P01", .database_disabled = true}, Authentication},
      {{"53300"}, Limit},
      {{"57014"}, Timeout},
      {{.sqlstate = "57014", .awaited_server = true}, Unavailable},
      {{"57P03"}, Unavailable},
      {{"08006"}, Unavailable},
      {{"08P01"}, Other},
      {{"22023"}, Other},
  };
  for (const auto& [login, cause] : cases) EXPECT_EQ(failure_cause(login), cause) << login.sqlstate;
}

} // namespace
} // namespace weir::child
