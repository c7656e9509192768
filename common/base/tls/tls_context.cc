#include "common/base/tls/tls_context.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "common/base/tls/x509.h"

namespace weir {
namespace {

using OwnedCertificate = OpensslPtr<X509, X509_free>;
using OwnedKey = OpensslPtr<EVP_PKEY, EVP_PKEY_free>;
using OwnedContext = OpensslPtr<SSL_CTX, SSL_CTX_free>;

constexpr std::array<unsigned char, 11> kAlpnList{10,  'p', 'o', 's', 't', 'g',
                                                  'r', 'e', 's', 'q', 'l'};

OpensslPtr<BIO, BIO_free> pem_reader(const std::string& block) {
  return OpensslPtr<BIO, BIO_free>(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())));
}

Status bad_pem_block(const PemFile& file, std::string_view what) {
  return fail(pem_error(file, fmt::format("{}: {}", what, take_openssl_error())));
}

std::unexpected<Error> bad_tls_option(std::string_view what) {
  return invalid_setting(fmt::format("could not set up {}: {}", what, take_openssl_error()));
}

// Passed to every PEM reader, because OpenSSL's default prompts on the terminal.
int supply_passphrase(char* buffer, int size, int /*writing*/, void* passphrase) {
  if (passphrase == nullptr) return -1;
  return static_cast<int>(
      static_cast<std::string_view*>(passphrase)->copy(buffer, static_cast<std::size_t>(size)));
}

OwnedCertificate parse_certificate(const std::string& block) {
  return OwnedCertificate(
      PEM_read_bio_X509_AUX(pem_reader(block).get(), nullptr, supply_passphrase, nullptr));
}

// As PostgreSQL does, refuses a client that offers only other protocols.
int select_alpn(SSL* /*ssl*/, const unsigned char** selected, unsigned char* size,
                const unsigned char* offered, unsigned offered_size, void* /*argument*/) {
  unsigned char* match = nullptr;
  if (SSL_select_next_proto(&match, size, kAlpnList.data(), kAlpnList.size(), offered,
                            offered_size) != OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  *selected = match;
  return SSL_TLSEXT_ERR_OK;
}

Status set_tls_protocol(SSL_CTX* context, const TlsOptions& options) {
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN); // see complete_chain()
  SSL_CTX_set_read_ahead(context, 1);                // one recv for a record's header and body
  const auto number = [](TlsVersion version) { return TLS1_VERSION + static_cast<int>(version); };
  if (SSL_CTX_set_min_proto_version(context, number(options.min_version)) != 1 ||
      SSL_CTX_set_max_proto_version(context, number(options.max_version)) != 1)
    return bad_tls_option("the TLS versions");
  if (!options.ciphers.empty() && SSL_CTX_set_cipher_list(context, options.ciphers.c_str()) != 1)
    return bad_tls_option("the cipher suites");
  if (!options.tls13_ciphers.empty() &&
      SSL_CTX_set_ciphersuites(context, options.tls13_ciphers.c_str()) != 1)
    return bad_tls_option("the TLS 1.3 cipher suites");
  std::string groups = options.groups;
  if (!groups.empty() && SSL_CTX_set1_groups_list(context, groups.data()) != 1)
    return bad_tls_option("the key exchange groups");
  return {};
}

Status use_certificate(SSL_CTX* context, const PemFile& file, std::vector<std::string>& warnings) {
  const auto blocks = pem_blocks(file, kPemCertificate);
  if (!blocks) return fail(blocks.error());
  for (const std::string& block : *blocks) {
    const OwnedCertificate certificate = parse_certificate(block);
    if (!certificate) return bad_pem_block(file, "invalid certificate");
    const long used = &block == &blocks->front()
                          ? SSL_CTX_use_certificate(context, certificate.get())
                          : SSL_CTX_add1_chain_cert(context, certificate.get());
    if (used != 1) return bad_pem_block(file, "cannot use the certificate");
    if (X509_cmp_current_time(X509_get0_notAfter(certificate.get())) < 0)
      warnings.push_back(pem_error(file, "the certificate has expired").message);
    if (X509_cmp_current_time(X509_get0_notBefore(certificate.get())) > 0)
      warnings.push_back(pem_error(file, "the certificate is not yet valid").message);
  }
  return {};
}

Status use_private_key(SSL_CTX* context, const TlsOptions& options) {
  const auto blocks = pem_blocks(options.key, kPemPrivateKey);
  if (!blocks) return fail(blocks.error());
  const char* problem = is_encrypted_key(options.key)
                            ? "the passphrase does not decrypt the private key"
                            : "invalid private key";
  std::string_view passphrase = options.passphrase;
  const OwnedKey key(PEM_read_bio_PrivateKey(pem_reader(blocks->front()).get(), nullptr,
                                             supply_passphrase, &passphrase));
  if (!key) return bad_pem_block(options.key, problem);
  if (X509_check_private_key(SSL_CTX_get0_certificate(context), key.get()) != 1) {
    return bad_pem_block(options.key,
                         fmt::format("the private key does not match the certificate \"{}\"",
                                     options.certificate.path));
  }
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1)
    return bad_pem_block(options.key, "cannot use the private key");
  return {};
}

// Takes missing intermediates from the trusted authorities. OpenSSL would otherwise do this, with
// all its signature checks, in every handshake.
void complete_chain(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  if (sk_X509_num(chain) > 0) return;
  SSL_CTX_build_cert_chain(context,
                           SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  ERR_clear_error();
}

Status trust_authorities(SSL_CTX* context, const std::vector<PemFile>& files) {
  for (const PemFile& file : files) {
    const auto blocks = pem_blocks(file, kPemCertificate);
    if (!blocks) return fail(blocks.error());
    for (const std::string& block : *blocks) {
      const OwnedCertificate authority = parse_certificate(block);
      // The list of client CAs lets a client with several certificates pick the right one.
      if (!authority ||
          X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) != 1 ||
          SSL_CTX_add_client_CA(context, authority.get()) != 1)
        return bad_pem_block(file, "invalid CA certificate");
    }
  }
  return {};
}

Status use_revocation_lists(SSL_CTX* context, const std::vector<PemFile>& files,
                            std::vector<std::string>& warnings) {
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  for (const PemFile& file : files) {
    const auto blocks = pem_blocks(file, kPemCrl);
    if (!blocks) return fail(blocks.error());
    for (const std::string& block : *blocks) {
      const OpensslPtr<X509_CRL, X509_CRL_free> list(
          PEM_read_bio_X509_CRL(pem_reader(block).get(), nullptr, supply_passphrase, nullptr));
      if (!list || X509_STORE_add_crl(store, list.get()) != 1)
        return bad_pem_block(file, "invalid certificate revocation list");
      const ASN1_TIME* expiry = X509_CRL_get0_nextUpdate(list.get());
      if (expiry != nullptr && X509_cmp_current_time(expiry) < 0)
        warnings.push_back(pem_error(file, "the revocation list has expired").message);
    }
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  }
  return {};
}

Status use_dh_parameters(SSL_CTX* context, const PemFile& file) {
  const auto blocks = pem_blocks(file, kPemDhParameters);
  if (!blocks) return fail(blocks.error());
  const OwnedKey parameters(PEM_read_bio_Parameters(pem_reader(blocks->front()).get(), nullptr));
  if (!parameters || SSL_CTX_set0_tmp_dh_pkey(context, parameters.get()) != 1)
    return bad_pem_block(file, "invalid DH parameters");
  EVP_PKEY_up_ref(parameters.get()); // the context has taken a reference
  return {};
}

Status set_up_accepting(SSL_CTX* context, const TlsOptions& options) {
  SSL_CTX_set_alpn_select_cb(context, select_alpn, nullptr);
  if (options.prefer_own_ciphers) SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  if (options.require_certificate)
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  if (!options.dh_parameters.path.empty()) return use_dh_parameters(context, options.dh_parameters);
  SSL_CTX_set_dh_auto(context, options.builtin_dh_parameters ? 1 : 0);
  return {};
}

} // namespace

std::vector<std::int64_t> certificate_end_times(const PemFile& file) {
  std::vector<std::int64_t> times;
  const auto blocks = pem_blocks(file, kPemCertificate);
  if (!blocks) return times;
  for (const std::string& block : *blocks) {
    const OwnedCertificate certificate = parse_certificate(block);
    std::tm end{};
    if (certificate && ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &end) == 1)
      times.push_back(::timegm(&end));
  }
  ERR_clear_error();
  return times;
}

bool valid_tls_option(std::string TlsOptions::*option, const std::string& value) {
  if (value.empty()) return true;
  TlsOptions options;
  options.*option = value;
  const OwnedContext context(SSL_CTX_new(TLS_method()));
  return context && set_tls_protocol(context.get(), options).has_value();
}

Result<std::shared_ptr<const TlsContext>> TlsContext::create(Role role, const TlsOptions& options) {
  const bool accepts = role == Role::Accept;
  TlsContext made;
  made.native_ = OwnedContext(SSL_CTX_new(accepts ? TLS_server_method() : TLS_client_method()));
  SSL_CTX* context = made.native_.get();
  if (context == nullptr) return bad_tls_option("TLS");
  made.verifies_host_ = options.verify_host;
  made.verifies_peer_ = !options.authorities.empty() || options.verify_host;
  if (made.verifies_peer_) SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);

  WEIR_TRY(set_tls_protocol(context, options));
  WEIR_TRY(trust_authorities(context, options.authorities));
  if (accepts || !options.certificate.path.empty()) {
    WEIR_TRY(use_certificate(context, options.certificate, made.warnings_));
    WEIR_TRY(use_private_key(context, options));
    complete_chain(context);
  }
  WEIR_TRY(use_revocation_lists(context, options.revocation_lists, made.warnings_));
  if (accepts) {
    WEIR_TRY(set_up_accepting(context, options));
    made.channel_binding_ = certificate_end_point(SSL_CTX_get0_certificate(context));
  } else if (SSL_CTX_set_alpn_protos(context, kAlpnList.data(), kAlpnList.size()) != 0) {
    return bad_tls_option("ALPN");
  }
  ERR_clear_error();
  return std::make_shared<const TlsContext>(std::move(made));
}

} // namespace weir
