#include "common/config/reference/listing.h"

#include <gtest/gtest.h>

#include "common/config/diff.h"
#include "common/config/effective.h"
#include "common/config/indexed.h"
#include "common/config/loader.h"

namespace weir::config {
namespace {

LoadOutcome load_one_file(const std::string& text) {
  return load_with({"f", {}, {}}, [&](const std::string&) { return text; });
}

TEST(ConfigListing, has_every_numbered_parameter_and_section) {
  const std::string listing = config_listing(
      *load_one_file(
           "backend_hostname1 = db\nbackend_port1 = 5\nhostname1 = a\n[users]\nann = pool_size=2")
           .config);
  for (const NumberedParameter& parameter : numbered_parameters()) {
    if (parameter.part == NumberedParameter::Part::Retired) continue;
    EXPECT_NE(listing.find("\n" + std::string(parameter.name) + "1 = "), std::string::npos)
        << parameter.name;
  }
  EXPECT_NE(listing.find("backend_port1 = '5'  # f:2\n"), std::string::npos);
  EXPECT_TRUE(listing.ends_with("[users]\nann = pool_size=2  # f:5\n"));
}

TEST(ConfigListing, secrets_appear_in_no_listing_diff_or_warning) {
  const LoadOutcome outcome = load_one_file(
      "backend_hostname0 = db\nbackend_port0 = 5\nhealth_check_password0 = \"hunter2\"\n"
      "ssl_passphrase_command = 'echo hunter2'\nauth_ldap_options = 'ldapbindpasswd=hunter2'\n"
      "[databases]\napp = password=hunter2");
  std::string visible = config_listing(*outcome.config) + outcome.warnings.at(0).message;
  for (const Change& change : diff(*load_one_file("").config, *outcome.config))
    visible += change.after;
  visible += load_one_file("sr_check_password = hunter2 hunter2").errors.at(0).message;
  EXPECT_EQ(visible.find("hunter2"), std::string::npos);
}

TEST(ConfigText, a_no_break_space_is_a_space_outside_quotes) {
  const LoadOutcome outcome = load_one_file(
      "sr_check_user\u00a0=\u00a0'a\\'\u00a0b'\u00a0\n[users]\nann =\u00a0pool_size=2\u00a0");
  ASSERT_TRUE(outcome.config);
  EXPECT_EQ(outcome.config->sr_check_user, "a'\u00a0b");
  EXPECT_EQ(outcome.config->settings.users.at("ann").pool_size, 2);
}

TEST(ConfigText, double_quotes_stay_and_cause_a_warning) {
  const LoadOutcome outcome = load_one_file("recovery_user = '\"a\"'\nsr_check_user = \"monitor\"");
  EXPECT_EQ(outcome.config->sr_check_user, "\"monitor\"");
  ASSERT_EQ(outcome.warnings.size(), 1U);
  EXPECT_EQ(outcome.warnings[0].line, 2);
}

TEST(EffectiveAuthQueryTest, a_database_entry_overrides_the_parameters) {
  const auto config =
      load_one_file(
          "auth_user = u\nauth_query = q\n[databases]\na = auth_user=v auth_dbname=d\n* = auth_query=r")
          .config;
  EXPECT_EQ(effective_auth_query(*config, "a"), (EffectiveAuthQuery{"v", "q", "d"}));
  EXPECT_EQ(effective_auth_query(*config, "b"), (EffectiveAuthQuery{"u", "r", "b"}));
}

} // namespace
} // namespace weir::config
