#include "common/auth/password_file.h"

#include <gtest/gtest.h>

#include "common/auth/aes_password.h"
#include "common/auth/key_cache.h"
#include "common/security/service_password.h"

namespace weir::auth {
namespace {

PasswordFile passwords_of(const std::string& text) {
  return parse_password_file("file", text, "key");
}

TEST(PasswordFileText, EditorsChangeNothing) {
  const std::string lines[] = {"ann:pw",
                               "ann:TEXTpw",
                               "\"ann\"\t\"pw \"",
                               "ann:AESBrB6aW8fhpbccA6713CSVw==",
                               "ann:md5b350798a23d7544eb353a6f8dca231c2",
                               "ann:" + format_scram_verifier(KeyCache().mock("ann"))};
  for (const std::string& line : lines) {
    const PasswordFile saved = passwords_of("\xEF\xBB\xBF" + line + " \t\r\n \r\n");
    ASSERT_TRUE(saved.find("ann")) << line;
    EXPECT_EQ(*saved.find("ann"), passwords_of(line).entry("ann")->secret) << line;
    EXPECT_EQ(saved.find_untrimmed("ann") != nullptr, line.ends_with("pw")) << line;
  }
}

TEST(PasswordFileText, PasswordThatEndsInABlank) {
  EXPECT_EQ(passwords_of("ann:TEXTpw ").entry("ann")->untrimmed, Secret::from_plain("pw "));
  EXPECT_EQ(service_password(passwords_of(R"("ann" "pw ")"), "ann", "", "")->clear_text, "pw ");
}

TEST(ServicePassword, MayBeAnMd5HashButNoVerifier) {
  const std::string hash = "md5b350798a23d7544eb353a6f8dca231c2";
  const PasswordFile file =
      passwords_of("ann:" + hash + "\nbob:pw\ncy:" + format_scram_verifier(KeyCache().mock("cy")));
  EXPECT_EQ(service_password(file, "ann", "", "")->md5_hash, hash);
  EXPECT_EQ(service_password(file, "ann", "", "")->clear_text, "");
  EXPECT_EQ(service_password(file, "bob", "", "")->md5_hash, "");
  EXPECT_EQ(service_password(file, "bob", hash, "")->md5_hash, hash);
  EXPECT_EQ(service_password(file, "bob", "TEXT" + hash, "")->md5_hash, hash);
  EXPECT_EQ(service_password(file, "bob", "TEXT" + hash, "")->clear_text, hash);
  EXPECT_FALSE(service_password(file, "cy", "", ""));
}

TEST(PasswordFileText, DuplicateAndUnusableEntries) {
  const PasswordFile file = passwords_of("ann:old\nann:new\nann:\n\"bob\" \"\"\ncy:old\ncy:AESx\n");
  EXPECT_EQ(service_password(file, "ann", "", "")->clear_text, "new");
  EXPECT_EQ(service_password(file, "ann", "own", "")->clear_text, "own");
  EXPECT_EQ(service_password(file, "eve", "", "")->clear_text, "");
  EXPECT_FALSE(service_password(file, "cy", "", ""));
  EXPECT_TRUE(file.contains("bob"));
  EXPECT_FALSE(file.contains("eve"));
  EXPECT_FALSE(file.find("bob"));
  EXPECT_FALSE(file.find("cy"));
}

TEST(PasswordFileText, UsersAreSortedAndWarningsFollowTheLines) {
  const PasswordFile file = passwords_of("cy:1\n\"a\"\"b\" \"2\"\ncy:\nbob:AESx\n\"a\"\"b\" \"3\"");
  ASSERT_EQ(file.size(), 3U);
  EXPECT_EQ(file.user(0), "a\"b");
  EXPECT_EQ(file.find("a\"b")->plain(), "3");
  EXPECT_EQ(file.kind(1), std::nullopt);
  EXPECT_EQ(file.kind(2), Secret::Kind::Plain);
  ASSERT_EQ(file.warnings.size(), 3U);
  EXPECT_TRUE(file.warnings[0].starts_with("file:3: the user is listed"));
  EXPECT_TRUE(file.warnings[2].starts_with("file:5: the user is listed"));
  EXPECT_EQ(file.faults, std::vector{file.warnings[1]});
}

TEST(PasswordFileText, ComparesLines) {
  EXPECT_TRUE(passwords_of("ann:pw").has_same_lines(passwords_of("# users\nann:pw\n")));
  EXPECT_FALSE(passwords_of("ann:pw").has_same_lines(passwords_of("ann:pv")));
  EXPECT_FALSE(passwords_of("ann:pw ").has_same_lines(passwords_of(R"("ann" "pw ")")));
}

TEST(PasswordFileText, WarningsNameTheLineButNoSecret) {
  for (const std::string line :
       {"hunter2", "a:AEShunter2", "a:hunter2 ", "a: hunter2", "\ta:hunter2", "ann:hunter2",
        "a:hunter2 # note", "a:\"hunter2\"", "a:SCRAM-SHA-256$hunter2", "a:hunter2\rb:x"}) {
    const PasswordFile file = passwords_of("ann:pw\n" + line);
    ASSERT_EQ(file.warnings.size(), 1U) << line;
    EXPECT_TRUE(file.warnings[0].starts_with("file:2: "));
    EXPECT_EQ(file.warnings[0].find("hunter2"), std::string::npos);
  }
}

TEST(PasswordFileText, KeySpellings) {
  const char* const rows[][2] = {{"key", "\xEF\xBB\xBFkey \t"},
                                 {"key ", "key "},
                                 {"\xEF\xBB\xBFkey", "\xEF\xBB\xBFkey"},
                                 {"key\r", "key"}};
  // Enough passwords for a wrong spelling to yield valid padding.
  for (int i = 0; i < 1000; ++i) {
    const std::string password = "pä" + std::to_string(i);
    for (const auto& [written, read] : rows)
      ASSERT_EQ(decrypt_aes_password(encrypt_aes_password(password, written).value(), read),
                password);
  }
  EXPECT_EQ(decrypt_aes_password(encrypt_aes_password("\xff\t", "key ").value(), "key "), "\xff\t");
}

} // namespace
} // namespace weir::auth
