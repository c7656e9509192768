#include "common/etcd/trust.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>

#include "common/base/address.h"
#include "common/base/io/inet_address.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/base/tls/x509.h"

namespace weir::etcd {
namespace {

using Key = OpensslPtr<EVP_PKEY, EVP_PKEY_free>;
using Certificate = OpensslPtr<X509, X509_free>;
using Number = OpensslPtr<BIGNUM, BN_clear_free>;
using Memory = OpensslPtr<BIO, BIO_vfree>;
// 16 more than a key has: what is left over makes all keys equally likely
using Secret = std::array<unsigned char, 48>;

// All machines must come to the same key: these stay as they are.
constexpr std::string_view kSalt = "pgweir watchdog";
constexpr std::string_view kPurpose = "certificate authority, P-256";
constexpr std::uint64_t kCost = 1U << 15U; // scrypt: 32 MiB and 0.1 s
constexpr std::uint64_t kBlock = 8;
constexpr std::uint64_t kMostMemory = 64U << 20U;
constexpr const char* kAuthorityName = "pgweir watchdog";

const unsigned char* bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::unexpected<Error> broken(std::string_view what) {
  return fail(
      make_error(sqlstate::kInternalError, fmt::format("{} failed", what), take_openssl_error()));
}

bool derive_secret(std::string_view authkey, Secret& secret) {
  std::array<unsigned char, 32> stretched{};
  if (EVP_PBE_scrypt(authkey.data(), authkey.size(), bytes(kSalt), kSalt.size(), kCost, kBlock, 1,
                     kMostMemory, stretched.data(), stretched.size()) != 1) {
    return false;
  }
  const OpensslPtr<EVP_PKEY_CTX, EVP_PKEY_CTX_free> hkdf(
      EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr));
  std::size_t size = secret.size();
  return hkdf != nullptr && EVP_PKEY_derive_init(hkdf.get()) > 0 &&
         EVP_PKEY_CTX_set_hkdf_md(hkdf.get(), EVP_sha256()) > 0 &&
         EVP_PKEY_CTX_set1_hkdf_salt(hkdf.get(), bytes(kSalt), static_cast<int>(kSalt.size())) >
             0 &&
         EVP_PKEY_CTX_set1_hkdf_key(hkdf.get(), stretched.data(),
                                    static_cast<int>(stretched.size())) > 0 &&
         EVP_PKEY_CTX_add1_hkdf_info(hkdf.get(), bytes(kPurpose),
                                     static_cast<int>(kPurpose.size())) > 0 &&
         EVP_PKEY_derive(hkdf.get(), secret.data(), &size) > 0 && size == secret.size();
}

// The key whose secret number is 1 + SECRET mod (order - 1).
Key make_key(const Secret& secret) {
  const OpensslPtr<EC_GROUP, EC_GROUP_free> group(EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1));
  const OpensslPtr<BN_CTX, BN_CTX_free> scratch(BN_CTX_new());
  const Number number(BN_bin2bn(secret.data(), static_cast<int>(secret.size()), nullptr));
  const Number most(group == nullptr ? nullptr : BN_dup(EC_GROUP_get0_order(group.get())));
  const Number reduced(BN_secure_new());
  if (!scratch || !number || !most || !reduced || BN_sub_word(most.get(), 1) != 1) return nullptr;
  if (BN_mod(reduced.get(), number.get(), most.get(), scratch.get()) != 1 ||
      BN_add_word(reduced.get(), 1) != 1)
    return nullptr;
  BN_set_flags(reduced.get(), BN_FLG_CONSTTIME);
  const OpensslPtr<EC_POINT, EC_POINT_free> point(EC_POINT_new(group.get()));
  std::array<unsigned char, 65> open{};
  if (!point ||
      EC_POINT_mul(group.get(), point.get(), reduced.get(), nullptr, nullptr, scratch.get()) != 1 ||
      EC_POINT_point2oct(group.get(), point.get(), POINT_CONVERSION_UNCOMPRESSED, open.data(),
                         open.size(), scratch.get()) != open.size()) {
    return nullptr;
  }
  const OpensslPtr<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> build(OSSL_PARAM_BLD_new());
  if (!build ||
      OSSL_PARAM_BLD_push_utf8_string(build.get(), OSSL_PKEY_PARAM_GROUP_NAME, "prime256v1", 0) !=
          1 ||
      OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_PRIV_KEY, reduced.get()) != 1 ||
      OSSL_PARAM_BLD_push_octet_string(build.get(), OSSL_PKEY_PARAM_PUB_KEY, open.data(),
                                       open.size()) != 1) {
    return nullptr;
  }
  const OpensslPtr<OSSL_PARAM, OSSL_PARAM_free> parameters(OSSL_PARAM_BLD_to_param(build.get()));
  const OpensslPtr<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      EVP_PKEY_CTX_new_from_name(nullptr, "EC", nullptr));
  EVP_PKEY* key = nullptr;
  if (!parameters || !context || EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_KEYPAIR, parameters.get()) != 1) {
    return nullptr;
  }
  return Key(key);
}

bool add_extension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const OpensslPtr<X509_EXTENSION, X509_EXTENSION_free> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

// From 2000 to 9999: clocks may be wrong, and a key is taken back by changing wd_authkey.
Certificate begin_certificate(EVP_PKEY* key, const char* name) {
  Certificate certificate(X509_new());
  if (!certificate) return nullptr;
  const std::uint64_t serial = secure_random_u64();
  X509_NAME* subject = X509_get_subject_name(certificate.get());
  const bool done =
      X509_set_version(certificate.get(), 2) == 1 &&
      ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate.get()), (serial >> 1U) | 1U) == 1 &&
      ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate.get()), "20000101000000Z") == 1 &&
      ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate.get()), "99991231235959Z") == 1 &&
      X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC,
                                 reinterpret_cast<const unsigned char*>(name), -1, -1, 0) == 1 &&
      X509_set_pubkey(certificate.get(), key) == 1;
  return done ? std::move(certificate) : nullptr;
}

Certificate authority_certificate(EVP_PKEY* key) {
  Certificate certificate = begin_certificate(key, kAuthorityName);
  if (!certificate ||
      X509_set_issuer_name(certificate.get(), X509_get_subject_name(certificate.get())) != 1)
    return nullptr;
  const bool done =
      add_extension(certificate.get(), certificate.get(), NID_basic_constraints,
                    "critical,CA:TRUE,pathlen:0") &&
      add_extension(certificate.get(), certificate.get(), NID_key_usage, "critical,keyCertSign") &&
      add_extension(certificate.get(), certificate.get(), NID_subject_key_identifier, "hash") &&
      X509_sign(certificate.get(), key, EVP_sha256()) > 0;
  return done ? std::move(certificate) : nullptr;
}

template <typename Write> std::string pem(Write write) {
  const Memory memory(BIO_new(BIO_s_mem()));
  return memory && write(memory.get()) == 1 ? text_of_bio(memory.get()) : "";
}

std::string pem(X509* certificate) {
  return pem([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

Memory reader(const std::string& text) {
  return Memory(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

} // namespace

Result<Authority> Authority::derive(std::string_view authkey) {
  if (authkey.empty()) return invalid_setting("wd_authkey is not set");
  Secret secret{};
  if (!derive_secret(authkey, secret)) return broken("deriving a key from wd_authkey");
  Key key = make_key(secret);
  OPENSSL_cleanse(secret.data(), secret.size());
  if (key == nullptr) return broken("creating a key from wd_authkey");
  return Authority(std::move(key));
}

Result<Credentials> Authority::sign(const std::vector<std::string>& names) const {
  const Certificate authority = authority_certificate(key_.get());
  const Key key(EVP_EC_gen("P-256"));
  if (!authority || !key) return broken("creating the watchdog's certificate authority");
  const Certificate certificate = begin_certificate(key.get(), "pgweir");
  std::string alternatives;
  for (const std::string& name : names) {
    if (!is_host(name)) // one with a comma in it would become two
      return invalid_setting(fmt::format("\"{}\" is not a valid host name", name));
    alternatives += fmt::format("{}{}:{}", alternatives.empty() ? "" : ",",
                                is_ip_literal(name) ? "IP" : "DNS", name);
  }
  X509* it = certificate.get();
  const bool done =
      it != nullptr && X509_set_issuer_name(it, X509_get_subject_name(authority.get())) == 1 &&
      add_extension(it, authority.get(), NID_basic_constraints, "critical,CA:FALSE") &&
      add_extension(it, authority.get(), NID_key_usage, "critical,digitalSignature") &&
      add_extension(it, authority.get(), NID_ext_key_usage,
                    names.empty() ? "clientAuth" : "serverAuth,clientAuth") &&
      add_extension(it, authority.get(), NID_authority_key_identifier, "keyid:always") &&
      (names.empty() || add_extension(it, authority.get(), NID_subject_alt_name, alternatives)) &&
      X509_sign(it, key_.get(), EVP_sha256()) > 0;
  if (!done) return broken("signing a certificate for the watchdog");
  return Credentials{pem(authority.get()), pem(it), pem([&key](BIO* out) {
                       return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr,
                                                       nullptr);
                     })};
}

Result<TlsContext> client_context(const Credentials& credentials) {
  TlsContext context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION) != 1)
    return broken("TLS");
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  const Memory authorities = reader(credentials.authority);
  X509_STORE* store = SSL_CTX_get_cert_store(context.get());
  int taken = 0;
  while (const Certificate each{PEM_read_bio_X509(authorities.get(), nullptr, nullptr, nullptr)}) {
    taken += X509_STORE_add_cert(store, each.get());
  }
  ERR_clear_error(); // the end of the text is one
  if (taken == 0) return invalid_setting("no CA certificate was found");
  if (credentials.certificate.empty()) return context;
  const Memory chain = reader(credentials.certificate);
  const Certificate own(PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr));
  if (!own || SSL_CTX_use_certificate(context.get(), own.get()) != 1)
    return broken("reading the client certificate");
  while (X509* next = PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr)) {
    if (SSL_CTX_add0_chain_cert(context.get(), next) != 1) X509_free(next);
  }
  ERR_clear_error();
  const Key key(PEM_read_bio_PrivateKey(
      reader(credentials.key).get(), nullptr, [](char*, int, int, void*) { return 0; }, nullptr));
  if (!key || SSL_CTX_use_PrivateKey(context.get(), key.get()) != 1)
    return broken("reading the client key");
  return context;
}

bool is_loopback(std::string_view host) {
  const auto address = InetAddress::parse(host);
  if (!address) return host == "localhost";
  return address->family == AF_INET ? address->bytes[0] == 127 : address->text() == "::1";
}

} // namespace weir::etcd
