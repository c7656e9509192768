// A folder with a CA and certificates, and the settings with which pgweir and libpq use them.
#pragma once

#include <sys/stat.h>

#include <string>

#include "test/support/certificates.h"
#include "test/support/pgweir.h"
#include "test/support/scoped_folder.h"

namespace weir::test {

// Starts with ca.crt, and proxy.crt and proxy.key for localhost and 127.0.0.1.
struct TlsFiles {
  TlsFiles() {
    write("ca.crt", ca.certificate());
    install("proxy", ca.issue_for_loopback());
  }

  void write(const std::string& name, const std::string& text) const {
    folder.write(name, text);
    ::chmod(folder.path(name).c_str(), S_IRUSR | S_IWUSR);
  }
  void install(const std::string& name, const Identity& identity) const {
    write(name + ".crt", identity.certificate);
    write(name + ".key", identity.key);
  }
  std::string quoted(const std::string& name) const { return "'" + folder.path(name) + "'"; }

  // SETTINGS, completed so that pgweir requires TLS of its clients.
  Settings for_clients(Settings settings = {}) const {
    settings.insert({{"client_tls_sslmode", "require"},
                     {"client_tls_cert_file", quoted("proxy.crt")},
                     {"client_tls_key_file", quoted("proxy.key")}});
    return settings;
  }
  // To append to a libpq connection string.
  std::string verifying() const { return " sslmode=verify-full sslrootcert=" + quoted("ca.crt"); }
  std::string presenting(const Identity& identity) const {
    install("client", identity);
    return " sslcert=" + quoted("client.crt") + " sslkey=" + quoted("client.key");
  }

  CertificateAuthority ca;
  ScopedFolder folder{"tls"};
};

} // namespace weir::test
