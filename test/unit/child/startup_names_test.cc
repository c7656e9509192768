// The names in a startup packet.
#include <gtest/gtest.h>

#include "child/login/startup_request.h"

namespace weir::child {
namespace {

TEST(StartupNames, ApplicationNameFollowsTheServerVersion) {
  EXPECT_EQ(clean_application_name("caf\xc3\xa9\n", "15.4 (Debian)"), "caf???");
  EXPECT_EQ(clean_application_name("caf\xc3\xa9\n", "16beta1"), "caf\\xc3\\xa9\\x0a");
  EXPECT_EQ(clean_application_name("caf\\xc3", "18.0"), "caf\\xc3");
  EXPECT_EQ(clean_application_name("\x7f"), "?");
}

TEST(StartupNames, OnlyAListedUserKeepsALongName) {
  const std::string listed(70, 'u');
  const std::string other = listed + 'x';
  const auth::PasswordFile passwords = auth::parse_password_file("file", listed + ":", "");
  wire::StartupMessage packet;
  packet.params = {{"user", listed}};
  EXPECT_EQ(read_startup_request(packet, passwords).value().key.user, listed);
  packet.params = {{"user", other}};
  EXPECT_EQ(read_startup_request(packet, passwords).value().key.user, listed.substr(0, 63));
}

} // namespace
} // namespace weir::child
