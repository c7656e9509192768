#include "common/auth/pcp_users.h"

#include <gtest/gtest.h>

namespace weir::auth {
namespace {

const std::string kSecretHash = "5ebe2294ecd0e0f08eab7690d2a6ee69";

TEST(PcpUsers, a_line_has_a_warning_exactly_if_it_admits_nobody) {
  const std::pair<std::string, const char*> cases[] = {
      {"op:" + kSecretHash, nullptr},
      {"\xEF\xBB\xBFop:" + kSecretHash + " \r", nullptr},
      {"op:\"" + kSecretHash + '"', "must not be quoted"},
      {"op:" + kSecretHash + " # the operator", "a comment must be on a line of its own"},
      {"op:md5" + kSecretHash, "32 hexadecimal digits"},
      {"op: " + kSecretHash, "32 hexadecimal digits"},
      {"op:secret", "32 hexadecimal digits"},
      {"op:", "32 hexadecimal digits"},
      {"op secret", "no colon"},
      {":" + kSecretHash, "no user name"},
      {" op:" + kSecretHash, "begins or ends with a space"}};
  for (const auto& [line, cause] : cases) {
    const std::string text = "# users\n\n  # more\n" + line + '\n';
    const std::vector<std::string> warnings = pcp_file_warnings(text, "pcp.conf");
    EXPECT_EQ(pcp_hash_of(text, "op").has_value(), cause == nullptr) << line;
    ASSERT_EQ(warnings.size(), cause == nullptr ? 0U : 1U) << line;
    if (cause == nullptr) continue;
    EXPECT_TRUE(warnings[0].starts_with("pcp.conf:4: ")) << warnings[0];
    EXPECT_NE(warnings[0].find(cause), std::string::npos) << warnings[0];
    EXPECT_EQ(warnings[0].find("secret"), std::string::npos);
    EXPECT_EQ(warnings[0].find(kSecretHash), std::string::npos);
  }
}

TEST(PcpUsers, a_second_password_of_a_user_has_a_warning) {
  const std::string line = "op:" + kSecretHash + '\n';
  EXPECT_EQ(pcp_file_warnings(line + line + "op:" + std::string(32, 'a'), "f"),
            std::vector<std::string>{"f:3: no PCP login can use this line: line 1 has the same "
                                     "user, and only the first one counts"});
}

} // namespace
} // namespace weir::auth
