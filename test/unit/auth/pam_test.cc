#include "common/auth/pam.h"

#include <gtest/gtest.h>

#include "test/support/pam_service.h"

namespace weir::auth {
namespace {

TEST(PamCheck, Passwords) {
  const test::PamService service(
      std::map<std::string, std::string>{{"ann", "secret"}, {"bob", "other"}});
  EXPECT_TRUE(check_pam(service.path(), "ann", "secret", ""));
  EXPECT_FALSE(check_pam(service.path(), "ann", "other", ""));
  EXPECT_FALSE(check_pam(service.path(), "ann", "", ""));
  EXPECT_FALSE(check_pam(service.path(), "eve", "secret", ""));
  EXPECT_FALSE(check_pam(service.path() + "-missing", "ann", "secret", ""));
}

TEST(PamCheck, AccountStackSeesTheRemoteHost) {
  const test::PamService service({{"ann", "secret"}},
                                 "account required pam_succeed_if.so quiet rhost = 127.0.0.1\n");
  EXPECT_TRUE(check_pam(service.path(), "ann", "secret", "127.0.0.1"));
  const Status refused = check_pam(service.path(), "ann", "secret", "127.0.0.2");
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().message.starts_with("PAM account check failed"));
}

TEST(PamCheck, SystemUserNames) {
  EXPECT_EQ(system_user_name(0), "root");
  EXPECT_FALSE(system_user_name(2000000001));
}

} // namespace
} // namespace weir::auth
