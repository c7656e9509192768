// HBA and ident lines that PostgreSQL or PgBouncer accepts, and pgweir cannot fully apply.
#include <gtest/gtest.h>

#include <map>

#include "common/auth/backend_auth.h"
#include "common/auth/hba.h"
#include "common/auth/ident.h"

namespace weir::auth {
namespace {

config::ReadFile reader(const std::string& text) {
  const std::map<std::string, std::string> files{{"/c/main", text},
                                                 {"/c/net", "10.0.0.0/8\n"},
                                                 {"/c/d/1.conf", "host all ann all password"},
                                                 {"/c/d/2.conf", "host all all all reject"}};
  return [files](const std::string& path) -> Result<std::string> {
    if (!files.contains(path)) return fail(make_error("58P01", "no such file"));
    return files.at(path);
  };
}

Result<Hba> parse(const std::string& text, bool tolerant) {
  const auto resolve = [](const std::string& name) -> Result<std::vector<IpNetwork>> {
    return fail(make_error(name == "gone.example" ? "42704" : "22023", "no answer"));
  };
  const auto list = [](const std::string&) {
    return std::vector<std::string>{".0.conf", "1.conf", "1.conf~", "2.conf"};
  };
  return parse_hba("/c/main", reader(text), resolve,
                   {tolerant, [](const std::string& path) { return path == "/c/none"; }, list});
}

// The method for ann, who connects to the database db from 10.0.0.1.
std::string method(const Hba& hba, const HostNetworks& hosts = {}) {
  const HbaRule* rule = hba.match({"10.0.0.1", false, "db", "ann"}, hosts);
  if (rule == nullptr) return "none";
  return rule->unenforceable ? "refused" : std::string(hba_method_name(rule->method));
}

constexpr const char* kLastRule = "\nhost all all all md5";

TEST(UnenforceableRules, RefuseOnlyClientsWhoseLoginDependsOnThem) {
  const std::pair<std::string, const char*> rows[] = {
      {"host all all all ident", "refused"},
      {"host all all 10.0.0.0/8 gss include_realm=0", "refused"},
      {"host all all 11.0.0.0/8 gss include_realm=0", "md5"},
      {"host all bob all radius radiussecrets=hunter2", "md5"},
      {"host all all all oauth issuer=x", "refused"},
      {"host all all all trust new_option=hunter2", "refused"},
      {"host all all all pam pam_use_hostname=1", "refused"},
      {"host all all all ldap ldapserver=h ldapprefix=a ldapnew=1", "refused"},
      {"host all +staff all reject", "refused"},
      {"host all +staff all scram-sha-256", "scram-sha-256"},
      {"host all +staff all password", "refused"},
      {"host all +staff all md5", "md5"},
      {"host all +staff all trust", "md5"},
      {"host all +staff,ann all password", "password"},
      {"host other +staff all reject", "md5"},
      {"host all +a all md5\nhost all +b all reject", "refused"},
      {"host all +a all md5\nhost all all all scram-sha-256", "scram-sha-256"},
      {"host all +a all scram-sha-256\nhost all +b all password", "refused"},
      {"host all +a all md5\nhost all ann all trust", "refused"},
      {"host samerole all all reject", "refused"},
      {"host all /^(?!bob) all reject", "refused"},
      {"host all /(a)\\1 all reject", "refused"},
      {"host all /\\mann all reject", "refused"},
      {"host all all .example reject", "refused"},
      {"host all bob .example reject", "md5"},
      {"host all all gone.example trust", "md5"},
      {"host all all gone.example reject", "md5"},
      {"host all all silent.example trust", "md5"},
      {"host all all silent.example reject", "refused"},
      {"host all all 10.1/32 trust", "trust"}};
  for (const auto& [line, expected] : rows) {
    const auto hba = parse(line + kLastRule, false);
    ASSERT_TRUE(hba) << hba.error().message;
    EXPECT_EQ(method(*hba), expected) << line;
    ASSERT_FALSE(hba->warnings.empty()) << line;
    EXPECT_TRUE(hba->warnings[0].starts_with("/c/main:1: ")) << hba->warnings[0];
    EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "hunter2", hba->warnings[0]);
  }
  EXPECT_EQ(method(parse("host all +staff all trust", false).value()), "none");
}

TEST(UnenforceableRules, TrustThatPgBouncerIgnoresCausesAWarning) {
  const auto warns = [](const std::string& line, bool for_pgbouncer) {
    return std::ranges::any_of(parse(line, for_pgbouncer).value().warnings, [](const auto& text) {
      return text.find("PgBouncer ignores it") != std::string::npos;
    });
  };
  for (const char* line :
       {"host all all samenet trust", "host all all gone.example trust", "local all /^ap trust"}) {
    EXPECT_TRUE(warns(line, true)) << line;
    EXPECT_FALSE(warns(line, false)) << line;
  }
  EXPECT_FALSE(warns("host all all 10.0.0.0/8 trust", true));
  EXPECT_FALSE(warns("host all /^ap samenet md5", true));
}

TEST(UnenforceableRules, ALaterAnswerOfTheNameServerApplies) {
  const Hba hba =
      parse(std::string("host all all silent.example reject") + kLastRule, false).value();
  EXPECT_EQ(method(hba, {{"silent.example", {}}}), "md5");
  EXPECT_EQ(method(hba, {{"silent.example", {parse_cidr("10.0.0.1/32").value()}}}), "reject");
}

TEST(UnenforceableRules, PostgreSqlFormsNeedNoWarning) {
  const std::pair<std::string, const char*> rows[] = {
      {"host all all 0/0 trust", "trust"},
      {"host all all 10.0.0/24 trust", "trust"},
      {"host all all 10.0.0 255.255.255.0 trust", "trust"},
      {"host all all 11.0.0/24 trust", "md5"},
      {"host all all ::ffff:0:0/0 trust", "md5"},
      {"host all all @net trust", "trust"},
      {"host all all all pam pam_use_hostname=0", "pam"},
      {"host all /\\yann\\Z all trust", "trust"},
      {"host all /a\\Yn all trust", "trust"},
      {R"(host all /^ann|\\bob all trust)", "trust"},
      {"include_if_exists none", "md5"},
      {"include_if_exists d/2.conf", "reject"},
      {"include_dir d", "password"}};
  for (const auto& [line, expected] : rows) {
    const auto hba = parse(line + kLastRule, false);
    ASSERT_TRUE(hba) << hba.error().message;
    EXPECT_EQ(method(*hba), expected) << line;
    EXPECT_TRUE(hba->warnings.empty()) << line;
  }
}

TEST(UnenforceableRules, ALineThatWouldSilentlyMatchNobodyIsAnErrorInEveryDialect) {
  const std::pair<std::string, const char*> rows[] = {
      {"host all all ::ffff:0:0/96 trust", "write the IPv4 address"},
      {"host all all ::ffff:11.0.0.0 ffff:ffff:ffff:ffff:ffff:ffff:ff00:0 reject", "IPv4"},
      {R"(host all /^ann\b all reject)", R"(write \y and \Y)"},
      {R"(host /d\Bb all all trust)", R"(write \y and \Y)"}};
  for (const auto& [line, advice] : rows) {
    for (const bool for_pgbouncer : {false, true}) {
      const auto hba = parse(line + kLastRule, for_pgbouncer);
      ASSERT_FALSE(hba) << line;
      EXPECT_PRED_FORMAT2(testing::IsSubstring, advice, hba.error().message);
    }
  }
}

TEST(UnenforceableRules, MalformedLinesAreWarningsOnlyForPgBouncer) {
  const std::pair<std::string, const char*> rows[] = {
      {"; rules of the shop", "md5"},
      {"TYPE DATABASE USER ADDRESS METHOD", "md5"},
      {"garbage", "md5"},
      {"hots all ann all reject", "refused"},
      {"hots all ann all trust", "md5"},
      {"host all all all trusted", "refused"},
      {"host all all 10.0.0.1 trust", "md5"},
      {"host all all 10.0.0.1 reject", "refused"},
      {"host all all 10.0.0.2 reject", "md5"},
      {"host all all 10.0.0.0/33 reject", "refused"},
      {"host all all trust", "md5"},
      {"host all @none all reject", "refused"},
      {"host all all all peer", "refused"},
      {"host all all all trust clientcert=1", "refused"}};
  for (const auto& [line, expected] : rows) {
    EXPECT_FALSE(parse(line + kLastRule, false)) << line;
    const auto hba = parse(line + kLastRule, true);
    ASSERT_TRUE(hba) << hba.error().message;
    EXPECT_EQ(method(*hba), expected) << line;
    EXPECT_EQ(hba->warnings.size(), 1U) << line;
  }
  EXPECT_EQ(method(parse("# no rules", true).value()), "none");
}

TEST(UnenforceableRules, IdentLinesAreSkipped) {
  const IdentMaps maps = parse_ident("/c/main", reader("m a +g\nm /(?!x) b\nm c d")).value();
  EXPECT_EQ(maps.warnings.size(), 2U);
  EXPECT_FALSE(maps.allows("m", "a", "+g"));
  EXPECT_TRUE(maps.allows("m", "c", "d"));
  EXPECT_TRUE(parse_ident("/c/main", reader("m a\nm c d"), {true}).value().allows("m", "c", "d"));
}

TEST(UnsupportedServerMethod, OAuthIsNamedAndIsNoPasswordRequest) {
  KeyCache keys("seed");
  BackendAuth login("ann", std::nullopt, keys);
  wire::Authentication request;
  request.code = 10;
  request.mechanisms = {"OAUTHBEARER"};
  const auto answer = login.step(request);
  ASSERT_FALSE(answer);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "OAUTHBEARER", answer.error().detail);
  EXPECT_EQ(login.asked(), AskedMethod::Unknown);
}

} // namespace
} // namespace weir::auth
