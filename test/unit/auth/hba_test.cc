#include "common/auth/hba.h"

#include <gtest/gtest.h>

#include <map>

#include "common/auth/ident.h"
#include "test/support/paths.h"

namespace weir::auth {
namespace {

config::ReadFile files_with(const std::string& text) {
  const std::map<std::string, std::string> files{{"/c/main", text},
                                                 {"/c/empty", ""},
                                                 {"/c/loop", "@loop"},
                                                 {"/c/d/names", "\xEF\xBB\xBF"
                                                                "db,\tbob \r\n@more # eve\r\n"},
                                                 {"/c/d/more", "ann"},
                                                 {"/c/d/rules", "\nlocal all @more md5"}};
  return [files](const std::string& path) -> Result<std::string> {
    if (!files.contains(path)) return fail(make_error("58P01", "no such file"));
    return files.at(path);
  };
}

Result<Hba> hba_of(const std::string& text) {
  return parse_hba("/c/main", files_with(text),
                   [](const std::string& name) -> Result<std::vector<IpNetwork>> {
                     if (name != "app.example") return fail(make_error("22023", "unknown host"));
                     return std::vector{parse_cidr("10.0.0.1/32").value()};
                   });
}

TEST(HbaFile, ConnectionTypes) {
  // Whether a local, a plain TCP and a TLS client match.
  const char* const rows[][2] = {{"local", "ynn"},          {"host all", "nyy"},
                                 {"hostssl all", "nny"},    {"hostnossl all", "nyn"},
                                 {"hostgssenc all", "nnn"}, {"hostnogssenc all", "nyy"}};
  for (const auto& [type, expected] : rows) {
    const Hba hba = hba_of(std::string(type) + " all all trust").value();
    std::string matches;
    for (const auto& [address, tls] :
         {std::pair("", false), std::pair("::1", false), std::pair("::1", true)})
      matches += hba.match({address, tls, "db", "ann"}) != nullptr ? 'y' : 'n';
    EXPECT_EQ(matches, expected) << type;
  }
}

TEST(HbaFile, Addresses) {
  const char* const rows[][3] = {{"10.0.0.0/9", "10.127.255.255", "10.128.0.0"},
                                 {"10.0.0.5 255.255.255.0", "10.0.0.1", "10.0.1.5"},
                                 {"10.0.0.1/32", "::ffff:10.0.0.1", "::10.0.0.1"},
                                 {"0.0.0.0/0", "10.0.0.1", "::1"},
                                 {"0.0.0.0 0.0.0.0", "10.0.0.1", "1::ffff:0:1"},
                                 {"::/0", "::1", "10.0.0.1"},
                                 {"fe80:: ffc0::", "fe80::1%eth0", "fec0::1"},
                                 {"app.example", "10.0.0.1", "10.0.0.2"},
                                 {"all", "10.0.0.1", "garbage"}};
  for (const auto& [field, inside, outside] : rows) {
    const Hba hba = hba_of(std::string("host all all ") + field + " trust").value();
    EXPECT_TRUE(hba.match({inside, false, "db", "ann"})) << field;
    EXPECT_FALSE(hba.match({outside, false, "db", "ann"})) << field;
  }
}

TEST(HbaFile, SystemResolver) {
  const Hba hba =
      parse_hba("/c/main", files_with("host all bob localhost md5\n"
                                      "host all all samehost md5\nhost all all samenet md5"))
          .value();
  EXPECT_EQ(hba.match({"127.0.0.1", false, "db", "bob"}), &hba.entries[0].rule);
  EXPECT_EQ(hba.match({"127.0.0.1", false, "db", "ann"}), &hba.entries[1].rule);
  EXPECT_EQ(hba.match({"127.9.9.9", false, "db", "ann"}), &hba.entries[2].rule);
}

TEST(HbaFile, Names) {
  struct Row {
    std::string fields;
    const char* database;
    const char* user;
    bool matches;
    bool replication = false;
  };
  const Row rows[] = {{"z,db zed, ann", "db", "ann", true},
                      {"db Ann", "db", "ann", false},
                      {"\"all\" all", "db", "ann", false},
                      {R"("a, #""b" "+x")", "a, #\"b", "+x", true},
                      {"sameuser all", "ann", "ann", true},
                      {"sameuser all", "db", "ann", false},
                      {"all sameuser", "ann", "ann", false},
                      {"all all", "", "ann", false, true},
                      {"replication all", "", "ann", true, true},
                      {"replication all", "replication", "ann", false},
                      {R"("/^db\d{1,2}$" /n)", "db12", "ann", true},
                      {"all /^ann$", "db", "ann\n", false},
                      {"all /^a.*z$", "db", "a\xff\nz", true},
                      {"@d/names @/c/d/names", "db", "ann", true},
                      {"all @d/names", "db", "eve", false},
                      {"all @empty", "db", "ann", false}};
  for (const Row& row : rows) {
    const Hba hba = hba_of("local " + row.fields + " trust").value();
    EXPECT_EQ(hba.match({"", false, row.database, row.user, row.replication}) != nullptr,
              row.matches)
        << row.fields;
  }
}

TEST(HbaFile, FirstMatchWithItsLocation) {
  const Hba hba = hba_of("\xEF\xBB\xBFlocal\tall eve \\ \r\n reject \r\n# comment\r\n"
                         "include d/rules\r\nlocal all\xC2\xA0"
                         "all ident#comment")
                      .value();
  const char* const rows[][2] = {
      {"eve", "/c/main:1 reject"}, {"ann", "/c/d/rules:2 md5"}, {"bob", "/c/main:5 peer"}};
  for (const auto& [user, expected] : rows) {
    const HbaRule* const rule = hba.match({"", false, "db", user});
    ASSERT_TRUE(rule);
    EXPECT_EQ(rule->file + ":" + std::to_string(rule->line) + " " +
                  std::string(hba_method_name(rule->method)),
              expected);
  }
}

TEST(HbaFile, Options) {
  const auto rule = [](const std::string& text) {
    return hba_of("hostssl all all all " + text).value().entries[0].rule;
  };
  EXPECT_EQ(rule("cert").client_cert, ClientCert::VerifyFull);
  EXPECT_EQ(rule("cert map=m").map, "m");
  EXPECT_EQ(rule("cert clientname=DN").client_name, ClientName::DistinguishedName);
  EXPECT_EQ(rule("md5 clientcert=verify-ca").client_cert, ClientCert::VerifyCa);
  EXPECT_EQ(rule("pam pamservice=db").pam_service, "db");
  EXPECT_TRUE(rule("ldap ldapurl=ldap://h/dc=x backend_use_passwd=1").ldap.backend_use_passwd);
}

TEST(HbaFile, Errors) {
  const std::pair<std::string, const char*> rows[] = {
      {"# nothing", "/c/main: the file contains no rules"},
      {"local all all trust\n\nhots", "/c/main:3: unsupported connection type"},
      {"ldapbindpasswd=hunter2", "type \"ldapbindpasswd=...\""},
      {"local all", "ends before the user"},
      {"host all all md5", "the address is missing"},
      {"local all all md5,trust", "multiple values"},
      {"local all /( md5", "invalid regular expression"},
      {"local all \"ann md5", "unterminated"},
      {"local all @none md5", "/c/main:1: could not read \"/c/none\": no such file"},
      {"local all @loop md5", "/c/loop:1: included files are nested"},
      {"include main", "nested too deeply"},
      {"include_dir d", "not supported"},
      {"host all all 10.0.0.1 md5", "needs /bits"},
      {"host all all ::1 255.0.0.0 md5", "same family"},
      {"host all all 10.0.0.0/33 md5", "invalid address"},
      {"host all all 10.0.0.0/ md5", "invalid address"},
      {"host all all 10.0.0.256 md5", "invalid address"},
      {"host all all all peer", "type local"},
      {"hostnossl all all all cert", "type hostssl"},
      {"host all all all md5 clientcert=verify-ca", "type hostssl"},
      {"hostssl all all all md5 clientcert=yes", "unsupported clientcert"},
      {"hostssl all all all md5 clientname=DN", "clientname requires"},
      {"local all all peer map=", "needs a value"},
      {"# comment\rlocal all all reject", "carriage return"},
      {std::string("l\0o\0", 4), "UTF-8"}};
  for (const auto& [text, cause] : rows) {
    const auto hba = hba_of(text);
    const std::string error = hba ? "" : hba.error().one_line();
    EXPECT_PRED_FORMAT2(testing::IsSubstring, cause, error);
    EXPECT_PRED_FORMAT2(testing::IsNotSubstring, "hunter2", error);
  }
}

TEST(HbaFile, SampleAdmitsOnlyLocalClients) {
  const Hba hba =
      parse_hba(test::source_dir() + "/etc/pool_hba.conf.sample", config::read_file).value();
  EXPECT_TRUE(hba.match({"127.0.0.1", false, "db", "ann"}));
  EXPECT_FALSE(hba.match({"10.0.0.1", true, "db", "ann"}));
}

TEST(IdentFile, Maps) {
  const IdentMaps maps = parse_ident("/c/main", files_with("\xEF\xBB\xBFm\troot all \r\n"
                                                           "m \"CN=a,O=b\" \"all\"\n"
                                                           "m /^(.*)@example$ \\1\n"
                                                           "n ops /^app_\n"
                                                           "n /^(a)?z$ db\\1\n"))
                             .value();
  const std::tuple<const char*, const char*, const char*, bool> rows[] = {
      {"m", "root", "ann", true},         {"n", "root", "ann", false},
      {"m", "ann", "ann", false},         {"m", "CN=a,O=b", "all", true},
      {"m", "CN=a,O=b", "ann", false},    {"m", "ann@example", "ann", true},
      {"m", "all@example", "ann", false}, {"m", "/.@example", "ann", false},
      {"n", "ops", "app_1", true},        {"n", "ops", "ann", false},
      {"n", "az", "dba", true},           {"n", "z", "db", false},
      {"", "ann", "ann", true},           {"", "root", "ann", false}};
  for (const auto& [map, system_user, pg_user, allowed] : rows)
    EXPECT_EQ(maps.allows(map, system_user, pg_user), allowed) << system_user << " " << pg_user;
  EXPECT_TRUE(maps.has_map("n"));
  EXPECT_FALSE(maps.has_map("o"));
}

TEST(IdentFile, Errors) {
  for (const std::string line : {"m a", "m a b c", "m a,b c", "m /( b", "m /a \\1", "m @empty b"}) {
    const auto maps = parse_ident("/c/main", files_with("m a b\n" + line));
    EXPECT_TRUE(!maps && maps.error().message.starts_with("/c/main:2: ")) << line;
  }
}

} // namespace
} // namespace weir::auth
