// Parses the input as an HBA file, an ident file and LDAP options. What follows the byte 0x1E is
// the content of every included file.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/auth/hba.h"
#include "common/auth/ident.h"
#include "common/base/check.h"

namespace weir::auth {
namespace {

void check_ldap_options(const LdapOptions& options) {
  WEIR_CHECK(!options.urls.empty());
  WEIR_CHECK(options.base_dn.empty() ||
             options.search_filter.find("$username") != std::string::npos);
}

void check_match(const Hba& hba, const HbaClient& client) {
  const HbaRule* const rule = hba.match(client);
  if (rule == nullptr) return;
  WEIR_CHECK(rule->line > 0);
  WEIR_CHECK(rule->method != HbaMethod::Peer || client.address.empty());
  WEIR_CHECK(rule->method != HbaMethod::Cert || rule->client_cert == ClientCert::VerifyFull);
  if (rule->method == HbaMethod::Ldap) check_ldap_options(rule->ldap);
}

void fuzz_rule_files(const std::string& input) {
  const std::size_t split = input.find('\x1E');
  const config::ReadFile read = [&](const std::string& path) {
    return path == "main" ? input.substr(0, split) : input.substr(split + 1);
  };
  const auto resolve = [](const std::string&) { return std::vector<IpNetwork>(1); };
  for (const bool tolerant : {false, true}) {
    const auto hba = parse_hba("main", read, resolve, {tolerant});
    if (!hba) continue;
    for (const char* address : {"", "10.0.0.1", "::1", input.c_str()}) {
      check_match(*hba, {address, true, "db", "ann", false});
      check_match(*hba, {address, false, "ann", "ann", true});
    }
  }
  if (const auto maps = parse_ident("main", read))
    WEIR_CHECK(!maps->allows("m", "ann@example.com", "ann") || maps->has_map("m"));
  if (const auto options = parse_ldap_options(input)) check_ldap_options(*options);
}

} // namespace
} // namespace weir::auth

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's entry point
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  weir::auth::fuzz_rule_files({reinterpret_cast<const char*>(data), size});
  return 0;
}
