#include "common/auth/ldap.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <ctime>
#include <thread>

#include "test/support/ldap_server.h"
#include "test/support/wait.h"

namespace weir::auth {
namespace {

using namespace std::chrono_literals;

TEST(LdapOptionText, ServersAndUrls) {
  EXPECT_EQ(parse_ldap_options(R"(ldapserver="a b:1 ::1 [::2]:2" ldapscheme=ldaps ldapprefix="")")
                .value()
                .urls,
            (std::vector<std::string>{"ldaps://a:636", "ldaps://b:1", "ldaps://[::1]:636",
                                      "ldaps://[::2]:2"}));
  EXPECT_EQ(parse_ldap_options("ldapurl=ldap://h/dc=x?cn?sub").value(),
            parse_ldap_options("ldapserver=h ldapbasedn=dc=x ldapsearchattribute=cn").value());
}

TEST(LdapOptionText, ErrorsNameTheCauseButNoSecret) {
  const std::pair<const char*, const char*> rows[] = {
      {"", "requires ldapserver"},
      {"ldapserver=h", "requires ldapbasedn"},
      {"ldapserver=h ldapserver=i", "given twice"},
      {"ldapserver=ldap://h", "list of host"},
      {"ldapport=65536", "ldapport must"},
      {"ldaptls=yes", "0 or 1"},
      {"ldapurl=hunter2", "not a valid"},
      {"ldapurl=ldapi://h", "ldap or ldaps"},
      {"ldapurl=ldap://h ldapscheme=ldaps", "conflicts"},
      {"ldapurl=ldaps://h ldaptls=1", "cannot be combined"},
      {"ldapserver=h ldapcacert=/ca", "requires ldaptls"},
      {"ldapserver=h ldapprefix=a ldapbindpasswd=hunter2", "cannot be combined"},
      {"ldapserver=h ldapbasedn=a ldapsearchfilter=(a=b)", "$username"},
      {"ldapbindpassword=hunter2", "unknown LDAP option \"ldapbindpassword\""},
      {"ldapbindpasswd=a hunter2", "not name=value"},
      {"ldapbindpasswd=a,hunter2=b", "after ldapbindpasswd"},
      {"ldapbindpasswd=\"hunter2", "unterminated"}};
  for (const auto& [text, cause] : rows) {
    const auto options = parse_ldap_options(text);
    const std::string error = options ? "" : options.error().one_line();
    EXPECT_PRED_FORMAT2(testing::IsSubstring, cause, error);
    EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "hunter2", error);
  }
}

class LdapCheck : public testing::Test {
protected:
  void SetUp() override { std::signal(SIGPIPE, SIG_IGN); }

  // "ok" or the SQLSTATE.
  static std::string login(const std::string& options, const std::string& user = "ann",
                           const std::string& password = "secret",
                           std::chrono::milliseconds timeout = test::kPatience) {
    const Status status = check_ldap(parse_ldap_options(options).value(), user, password, timeout);
    return status ? "ok" : status.error().sqlstate;
  }
  std::string start_tls(const std::string& ca) const {
    return server.simple_bind_options() + " ldaptls=1 ldapcacert=" + ca;
  }
  std::string ldaps(const std::string& ca, const std::string& host = "127.0.0.1") const {
    return fmt::format(R"(ldapurl="ldaps://{}:{}/dc=example,dc=com?uid?one" ldapcacert={})", host,
                       server.ldaps_port(), ca);
  }
  std::vector<std::string> modes() const {
    return {server.simple_bind_options(), server.search_options(), start_tls(server.ca_file()),
            ldaps(server.ca_file())};
  }

  test::LdapServer server{{{"ann", "secret"}, {"o,b+(*)\\$username", "other"}}};
};

TEST_F(LdapCheck, CredentialsInEveryModeConcurrently) {
  const char* const rows[][3] = {{"ann", "secret", "ok"},
                                 {"ann", "other", "28P01"},
                                 {"ann", "", "28P01"},
                                 {"eve", "secret", "28P01"},
                                 {"an*", "secret", "28P01"},
                                 {"\\61nn", "secret", "28P01"},
                                 {"o,b+(*)\\$username", "other", "ok"}};
  std::vector<std::thread> threads;
  for (const std::string& options : modes()) {
    threads.emplace_back([&rows, options] {
      for (const auto& row : rows)
        EXPECT_EQ(login(options, row[0], row[1]), row[2]) << options << row[0];
    });
  }
  for (std::thread& thread : threads) thread.join();
}

TEST_F(LdapCheck, SearchOptions) {
  const std::string search = server.search_options();
  const std::string bind = search + R"( ldapbinddn="uid=ann,dc=example,dc=com" ldapbindpasswd=)";
  EXPECT_EQ(login(bind + "secret"), "ok");
  EXPECT_EQ(login(bind + "wrong"), "08006");
  EXPECT_EQ(login(search + " ldapsearchfilter=(&(uid=$username)(cn=$username))"), "ok");
  EXPECT_EQ(login(search + " ldapsearchattribute=sn", "staff"), "28P01");
}

TEST_F(LdapCheck, CertificateIsVerified) {
  const test::LdapServer other({});
  EXPECT_EQ(login(start_tls(other.ca_file())), "08006");
  EXPECT_EQ(login(ldaps(other.ca_file())), "08006");
  EXPECT_EQ(login(ldaps(server.ca_file() + "-missing")), "08006");
  EXPECT_EQ(login(ldaps(server.ca_file(), "localhost")), "08006");
  EXPECT_EQ(login(server.search_options() + " ldaptls=1"), "08006");
}

TEST_F(LdapCheck, FrozenServerTimesOut) {
  server.freeze();
  for (const std::string& options : modes())
    EXPECT_EQ(login(options, "ann", "secret", 200ms), "08006");
}

TEST_F(LdapCheck, StalledHandshakeDoesNotBusyWait) {
  ASSERT_EQ(login(ldaps(server.ca_file())), "ok");
  server.freeze();
  const std::clock_t before = std::clock();
  EXPECT_EQ(login(ldaps(server.ca_file()), "ann", "secret", 1s), "08006");
  EXPECT_LT(std::clock() - before, CLOCKS_PER_SEC / 5);
}

TEST_F(LdapCheck, NextServerOnlyIfTheFirstIsUnavailable) {
  test::LdapServer first({});
  const std::string options =
      fmt::format(R"(ldapserver="127.0.0.1:{} 127.0.0.1:{}" ldapbasedn="dc=example,dc=com")",
                  first.port(), server.port());
  EXPECT_EQ(login(options), "28P01");
  first.freeze();
  EXPECT_EQ(login(options, "ann", "secret", 4s), "ok");
  first.stop();
  EXPECT_EQ(login(options), "ok");
}

} // namespace
} // namespace weir::auth
