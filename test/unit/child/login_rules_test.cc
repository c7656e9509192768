// The pure decisions of a login.
#include <gtest/gtest.h>

#include "child/login/auth_policy.h"
#include "child/login/auth_query.h"
#include "child/login/startup_request.h"
#include "child/state/login_defaults.h"

namespace weir::child {
namespace {

TEST(StartupRequest, ReplicationSettingsGoToTheServerInAnyOrder) {
  wire::StartupMessage packet;
  const std::string long_name(70, 'u');
  packet.params = {
      {"DateStyle", "ISO"}, {"options", "-c datestyle=German -c a.b=1"}, {"user", long_name}};
  const ParameterList expected{{"a.b", "1"}, {"datestyle", "ISO"}};
  EXPECT_TRUE(std::ranges::is_permutation(read_startup_request(packet).value().settings, expected));
  packet.params.emplace_back("replication", "on");
  const std::string truncated(63, 'u');
  EXPECT_EQ(read_startup_request(packet).value().key,
            (BackendKey{truncated, truncated, "true", expected}));
  for (const char* options : {"-c user=x", "--database=x", "-c Replication=0", "-c options=x"}) {
    packet.params[1].second = options;
    EXPECT_FALSE(read_startup_request(packet)) << options;
  }
}

TEST(AuthPolicy, AuthTypeSelectsTheMethodAndFailsClosed) {
  using enum auth::HbaMethod;
  const std::map<std::string, auth::HbaMethod> cases{
      {"trust", Trust}, {"plain", Password}, {"md5", Md5}, {"scram-sha-256", ScramSha256},
      {"cert", Cert},   {"ldap", Ldap},      {"pam", Pam}, {"any", Trust},
      {"hba", Reject}};
  config::Config config;
  EXPECT_FALSE(select_auth_rule(config, config::modes_of(config).auth_type, {}, {}, false).value());
  for (const auto& [type, method] : cases) {
    config.auth_type = type;
    const auth::HbaRule rule =
        select_auth_rule(config, config::modes_of(config).auth_type, {}, {}, false).value().value();
    EXPECT_EQ(rule.method, method) << type;
    EXPECT_EQ(!check_client_certificate(rule, {}, std::nullopt, "ann", true), method == Cert)
        << type;
  }
}

TEST(AuthPolicy, DnsNamesIdentifyTheUserOnlyByOption) {
  auth::HbaRule rule;
  rule.client_cert = auth::ClientCert::VerifyFull;
  PeerCertificate certificate;
  certificate.common_name = "bob";
  certificate.dns_names = {"alice"};
  EXPECT_TRUE(check_client_certificate(rule, {}, certificate, "alice", true));
  EXPECT_FALSE(check_client_certificate(rule, {}, certificate, "alice", false));
  EXPECT_TRUE(check_client_certificate(rule, {}, certificate, "bob", false));
}

TEST(AuthQuery, OnlyOneRowForTheUserGivesASecret) {
  using Row = QueryRows::value_type;
  const Row ann{"ann", "TEXTx"};
  EXPECT_EQ(read_auth_query(QueryRows{ann}, "ann").value().secret,
            auth::Secret::from_plain("TEXTx"));
  for (const Row& row : {Row{"bob", "x"}, Row{"ann", ""}, Row{"ann", std::nullopt}, Row(2)})
    EXPECT_FALSE(read_auth_query(QueryRows{row}, "ann").value().secret);
  EXPECT_FALSE(read_auth_query(QueryRows{}, "ann").value().exists);
  EXPECT_FALSE(read_auth_query(QueryRows{ann, ann}, "ann"));
  EXPECT_FALSE(read_auth_query(QueryRows{Row{"ann"}}, "ann"));
}

TEST(CurrentSecret, IsTheNewestThatOpensAServer) {
  const auto old_password = auth::Secret::from_plain("old");
  const auto new_password = auth::Secret::from_plain("new");
  const auto verifier =
      auth::Secret::from_stored(auth::format_scram_verifier(auth::KeyCache().mock("ann")));
  auth::Secret old_key = verifier;
  auth::Secret new_key = verifier;
  old_key.set_client_key("old");
  new_key.set_client_key("new");
  // own, latest, stored, expected
  const std::vector<std::array<const auth::Secret*, 4>> cases{
      {&old_password, nullptr, &new_password, &new_password},
      {&old_password, &new_password, nullptr, &new_password},
      {&old_password, &new_key, &verifier, &old_password},
      {&old_key, nullptr, &verifier, &old_key},
      {&old_key, &new_key, &verifier, &new_key},
  };
  for (const auto& row : cases) EXPECT_EQ(&current_secret(*row[0], row[1], row[2]), row[3]);
}

TEST(LoginChange, FollowsTheCommandTag) {
  using enum LoginChange;
  const std::map<std::string, LoginChange> cases{{"", None},
                                                 {"SELECT 1", None},
                                                 {"COMMIT", None},
                                                 {"CALL", Indirect},
                                                 {"REVOKE ROLE", Access},
                                                 {"DROP OWNED", Access},
                                                 {"DROP ROLE", Defaults}};
  for (const auto& [tag, change] : cases) EXPECT_EQ(login_change_of(tag), change) << tag;
}

} // namespace
} // namespace weir::child
