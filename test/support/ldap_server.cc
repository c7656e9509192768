#include "test/support/ldap_server.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/wait.h>

#include <stdexcept>

#include "common/base/unique_fd.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

constexpr std::string_view kSlapdConfig = R"(include /etc/ldap/schema/core.schema
TLSCertificateFile {0}server.crt
TLSCertificateKeyFile {0}server.key
allow bind_anon_dn
database ldif
suffix "dc=example,dc=com"
directory {0}
)";

std::string directory_entries(const std::map<std::string, std::string>& passwords) {
  std::string ldif =
      "dn: dc=example,dc=com\nobjectClass: dcObject\nobjectClass: organization\no: example\n";
  for (const auto& [user, password] : passwords) {
    ldif += "\ndn: uid=";
    for (const char c : user) ldif += fmt::format("\\{:02x}", static_cast<unsigned char>(c));
    ldif += fmt::format(",dc=example,dc=com\nobjectClass: person\nobjectClass: uidObject\n"
                        "uid: {0}\ncn: {0}\nsn: staff\nuserPassword: {1}\n",
                        user, password);
  }
  return ldif;
}

void run_ldap_setup(const SpawnOptions& command) {
  if (const Output output = run(command); output.code != 0)
    throw std::runtime_error(command.argv[0] + " failed: " + output.out);
}

bool slapd_listens(int port) {
  const sockaddr_in address{
      AF_INET, htons(static_cast<std::uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
  const UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

} // namespace

LdapServer::LdapServer(const std::map<std::string, std::string>& passwords) {
  folder_.write("slapd.conf", fmt::format(kSlapdConfig, folder_.path()));
  folder_.write("entries", directory_entries(passwords));
  run_ldap_setup(folder_.command({"/usr/bin/openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                                  "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=slapd",
                                  "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "server.key",
                                  "-out", "server.crt"}));
  run_ldap_setup(folder_.command({"/usr/sbin/slapadd", "-f", "slapd.conf", "-l", "entries"}));
  SpawnOptions slapd = folder_.command(
      {"/usr/sbin/slapd", "-f", "slapd.conf", "-d", "none", "-h",
       fmt::format("ldap://127.0.0.1:{} ldaps://127.0.0.1:{}", port_, ldaps_port_)});
  slapd.output = folder_.path("log");
  process_ = ChildProcess(slapd);
  const auto ready = [&] { return slapd_listens(port_) && slapd_listens(ldaps_port_); };
  if (!wait_until([&] { return !process_.running() || ready(); }) || !process_.running())
    throw std::runtime_error("slapd did not start: " + read_file(slapd.output));
}

std::string LdapServer::simple_bind_options() const {
  return fmt::format(
      R"(ldapserver=127.0.0.1 ldapport={} ldapprefix="uid=" ldapsuffix=",dc=example,dc=com")",
      port_);
}

std::string LdapServer::search_options() const {
  return fmt::format(R"(ldapserver=127.0.0.1 ldapport={} ldapbasedn="dc=example,dc=com")", port_);
}

void LdapServer::freeze() const {
  process_.signal(SIGSTOP);
  ::waitpid(process_.pid(), nullptr, WUNTRACED);
}

} // namespace weir::test
