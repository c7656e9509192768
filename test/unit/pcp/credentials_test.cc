#include "pcp/messages/credentials.h"

#include <gtest/gtest.h>

#include "common/auth/pcp_users.h"

namespace weir::pcp {
namespace {

constexpr const char* kHash = "5ebe2294ecd0e0f08eab7690d2a6ee69"; // of "secret"

TEST(PcpCredentials, the_file) {
  const std::string text =
      std::string(
          "# op:0\n\nother:x\nOP:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\nop:5EBE2294ecd0e0f08eab7690d2a6ee69 \r\nop:") +
      std::string(32, 'a') + "\nshort:5ebe";
  EXPECT_EQ(auth::pcp_hash_of(text, "op"), kHash);
  EXPECT_EQ(auth::pcp_hash_of(std::string("\xEF\xBB\xBFop:").append(kHash) + " \t\r\n", "op"),
            kHash);
  EXPECT_EQ(auth::pcp_hash_of(text, "OP"), std::string(32, 'a'));
  for (const char* nobody : {"other", "short", "", "# op", "o", "op:5"})
    EXPECT_FALSE(auth::pcp_hash_of(text, nobody)) << nobody;
  EXPECT_FALSE(auth::pcp_hash_of("", "op"));
  EXPECT_EQ(auth::pcp_hash_of(std::string("a:b:") + kHash, "a:b"), kHash);
}

// As a client of Pgpool-II computes it.
TEST(PcpCredentials, the_digest) {
  ASSERT_EQ(password_hash("secret"), kHash);
  EXPECT_EQ(login_digest(kHash, "op", "abcd"), "b5171e0f162fd035f7e1089e493400e3");
  EXPECT_NE(login_digest(kHash, "op", "abce"), login_digest(kHash, "op", "abcd"));
}

} // namespace
} // namespace weir::pcp
