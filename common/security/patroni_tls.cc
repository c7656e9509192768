#include "common/security/patroni_tls.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "common/security/policy.h"
#include "common/security/system_authorities.h"

namespace weir::security {

Result<PatroniTls> read_patroni_tls(const config::Config& config, Inputs& inputs) {
  PatroniTls tls;
  const auto is_https = [](const std::string& url) { return url.starts_with("https:"); };
  if (std::ranges::none_of(config.patroni_urls, is_https)) return tls;
  for (const auto& [name, file, text] :
       {std::tuple("patroni_ca_file", &config.patroni_ca_file, &tls.authority),
        std::tuple("patroni_cert_file", &config.patroni_cert_file, &tls.certificate),
        std::tuple("patroni_key_file", &config.patroni_key_file, &tls.key)}) {
    if (file->empty()) continue;
    const std::string path = config.resolve_path(*file);
    Result<std::string> read = inputs.file(path);
    if (!read)
      return fail(setting_error(config, name,
                                fmt::format("cannot read \"{}\": {}", path, read.error().message)));
    *text = *std::move(read);
  }
  if (!config.patroni_ca_file.empty()) return tls;
  const auto authorities = system_authorities(inputs);
  if (!authorities)
    return fail(setting_error(config, "patroni_ca_file", authorities.error().message));
  for (const PemFile& file : *authorities) tls.authority += file.text + '\n';
  return tls;
}

} // namespace weir::security
