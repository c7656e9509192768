#include "common/base/certificate_dates.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>

#include "common/base/x509.h"

namespace weir {

std::vector<std::int64_t> certificate_end_times(const PemFile& file) {
  // OpenSSL's default callback prompts on the terminal.
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  std::vector<std::int64_t> times;
  const auto blocks = pem_blocks(file, kPemCertificate);
  if (!blocks) return times;
  for (const PemBlock& block : *blocks) {
    const OpensslPtr<BIO, BIO_free> text(
        BIO_new_mem_buf(block.text.data(), static_cast<int>(block.text.size())));
    const OpensslPtr<X509, X509_free> certificate(
        PEM_read_bio_X509_AUX(text.get(), nullptr, no_passphrase, nullptr));
    std::tm end{};
    if (certificate && ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &end) == 1)
      times.push_back(::timegm(&end));
  }
  ERR_clear_error();
  return times;
}

} // namespace weir
