#include "common/security/libpq_tls.h"

#include <fmt/format.h>
#include <fmt/ostream.h>
#include <unistd.h>

#include <cstdlib>
#include <iomanip>
#include <utility>

#include "common/base/sqlstate.h"
#include "common/security/policy.h"

namespace weir::security {
namespace {

// An empty value would make libpq look in ~/.postgresql.
constexpr const char* kNoFile = "/dev/null/none";

std::string libpq_version(TlsVersion version) {
  return version == TlsVersion::Tls10 ? "TLSv1"
                                      : fmt::format("TLSv1.{}", static_cast<int>(version));
}

void add_conninfo_value(std::string& out, std::string_view keyword, std::string_view value) {
  if (value.empty()) return;
  out += fmt::format("{}={} ", keyword, fmt::streamed(std::quoted(value, '\'')));
}

} // namespace

Status LibpqTls::add_file(const std::string& keyword, const std::vector<PemFile>& sources,
                          std::string_view label) {
  std::string text;
  for (const PemFile& source : sources) {
    if (source.path.empty()) continue;
    const auto blocks = pem_blocks(source, label);
    if (!blocks) return fail(blocks.error());
    for (const std::string& block : *blocks) text += block;
  }
  parameters_[keyword] = kNoFile;
  if (text.empty()) return {};
  Result<MemoryFile> file = MemoryFile::create(text);
  if (!file) return fail(file.error());
  // libpq silently skips a CA file or revocation list that it cannot open.
  if (::access(file->path().c_str(), R_OK) != 0)
    return fail(
        make_error(sqlstate::kInternalError, "TLS for servers requires /proc to be mounted"));
  parameters_[keyword] = file->path();
  files_.push_back(*std::move(file));
  return {};
}

Result<std::shared_ptr<const LibpqTls>> LibpqTls::create(const Settings& settings) {
  if (!settings.server_tls.enabled()) return nullptr;
  const TlsOptions& options = settings.server_tls_options;
  auto tls = std::make_shared<LibpqTls>();
  tls->parameters_ = {{"sslmode", std::string(ssl_mode_name(settings.server_tls.mode))},
                      {"sslpassword", options.passphrase},
                      {"ssl_min_protocol_version", libpq_version(options.min_version)},
                      {"ssl_max_protocol_version", libpq_version(options.max_version)}};
  WEIR_TRY(tls->add_file("sslrootcert", options.authorities, kPemCertificate));
  WEIR_TRY(tls->add_file("sslcrl", options.revocation_lists, kPemCrl));
  WEIR_TRY(tls->add_file("sslcert", {options.certificate}, kPemCertificate));
  WEIR_TRY(tls->add_file("sslkey", {options.key}, kPemPrivateKey));
  return tls;
}

std::string service_conninfo(const ServiceLogin& login) {
  std::string out = "application_name='pgweir service' gssencmode=disable client_encoding=UTF8 ";
  const bool local = login.address.empty() || login.address.front() == '/';
  add_conninfo_value(out, local ? "host" : "hostaddr", login.address);
  add_conninfo_value(out, "port", std::to_string(login.port));
  add_conninfo_value(out, "user", login.user);
  add_conninfo_value(out, "password", login.password);
  add_conninfo_value(out, "dbname", login.database);
  if (local || login.tls == nullptr) return out + "sslmode=disable";
  add_conninfo_value(out, "host", login.host);
  for (const auto& [keyword, value] : login.tls->parameters())
    add_conninfo_value(out, keyword, value);
  return out;
}

void export_libpq_environment(const Settings& settings) {
  static std::vector<const char*> exported; // like the environment, one per process
  for (const char* name : std::exchange(exported, {})) ::unsetenv(name);
  if (!settings.server_tls.enabled()) return;
  const auto set = [](const char* name, const std::string& value) {
    if (value.empty() || std::getenv(name) != nullptr) return;
    ::setenv(name, value.c_str(), 0);
    exported.push_back(name);
  };
  const TlsOptions& options = settings.server_tls_options;
  set("PGSSLMODE", std::string(ssl_mode_name(settings.server_tls.mode)));
  set("PGSSLMINPROTOCOLVERSION", libpq_version(options.min_version));
  set("PGSSLMAXPROTOCOLVERSION", libpq_version(options.max_version));
  set("PGSSLCERT", options.certificate.path);
  set("PGSSLKEY", options.key.path);
  if (!options.authorities.empty()) set("PGSSLROOTCERT", options.authorities.front().path);
  if (!options.revocation_lists.empty()) set("PGSSLCRL", options.revocation_lists.front().path);
}

} // namespace weir::security
