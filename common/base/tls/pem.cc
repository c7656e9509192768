#include "common/base/tls/pem.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "common/base/text_lines.h"
#include "common/base/tls/x509.h"

namespace weir {

Error pem_error(const PemFile& file, std::string_view cause) {
  return make_error(sqlstate::kInvalidParameterValue, fmt::format("{}: {}", file.path, cause));
}

Result<std::vector<std::string>> pem_blocks(const PemFile& file, std::string_view label) {
  std::string text; // OpenSSL would silently skip an indented block
  for (const std::string_view line : text_lines(file.text)) text.append(trim_spaces(line)) += '\n';
  const OpensslPtr<BIO, BIO_free> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  std::vector<std::string> blocks;
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  ERR_clear_error();
  for (long size = 0; PEM_read_bio(in.get(), &name, &header, &data, &size) == 1;) {
    if (std::string_view(name).ends_with(label)) {
      const OpensslPtr<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
      PEM_write_bio(out.get(), name, header, data, size);
      blocks.push_back(text_of_bio(out.get()));
    }
    for (void* part : std::initializer_list<void*>{name, header, data}) OPENSSL_free(part);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return fail(pem_error(file, "invalid PEM block: " + take_openssl_error()));
  ERR_clear_error();
  if (blocks.empty())
    return fail(pem_error(file, fmt::format("the file contains no {} in PEM format", label)));
  return blocks;
}

bool is_encrypted_key(const PemFile& key) {
  const auto blocks = pem_blocks(key, kPemPrivateKey);
  return blocks && (blocks->front().starts_with("-----BEGIN ENCRYPTED") ||
                    blocks->front().find(",ENCRYPTED\n") != std::string::npos);
}

} // namespace weir
