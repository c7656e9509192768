// Certificates, keys and revocation lists for tests, generated in memory as PEM text.
#pragma once

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace weir::test {

struct Identity {
  std::string certificate;
  std::string key;
  long serial = 0;
};

class CertificateAuthority {
public:
  // A root, or an intermediate signed by PARENT.
  explicit CertificateAuthority(const std::string& name = "test CA",
                                CertificateAuthority* parent = nullptr)
      : key_(new_key()), certificate_(unsigned_certificate(name, key_, 1)) {
    extend(certificate_, NID_basic_constraints, "critical,CA:TRUE");
    extend(certificate_, NID_key_usage, "critical,keyCertSign,cRLSign");
    (parent != nullptr ? parent : this)->sign(certificate_);
  }

  std::string certificate() const { return text_of(certificate_); }

  // The subject is "CN=COMMON_NAME,O=pgweir". ALTERNATIVE_NAMES: "DNS:localhost,IP:127.0.0.1".
  // With DAYS = -1 the certificate has expired.
  Identity issue(const std::string& common_name, const std::string& alternative_names = "",
                 long days = 1) {
    const Key key = new_key();
    const Certificate made = unsigned_certificate(common_name, key, days);
    if (!alternative_names.empty()) extend(made, NID_subject_alt_name, alternative_names);
    sign(made);
    return {text_of(made), text_of(key, nullptr), serial_};
  }
  Identity issue_for_loopback() { return issue("localhost", "DNS:localhost,IP:127.0.0.1"); }

  std::string revocation_list(const std::vector<Identity>& revoked) const {
    const std::shared_ptr<X509_CRL> list(X509_CRL_new(), X509_CRL_free);
    ASN1_TIME* since = X509_getm_notBefore(certificate_.get());
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(certificate_.get()));
    X509_CRL_set1_lastUpdate(list.get(), since);
    X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(certificate_.get()));
    for (const Identity& identity : revoked) {
      const std::shared_ptr<ASN1_INTEGER> serial(ASN1_INTEGER_new(), ASN1_INTEGER_free);
      ASN1_INTEGER_set(serial.get(), identity.serial);
      X509_REVOKED* entry = X509_REVOKED_new();
      X509_REVOKED_set_serialNumber(entry, serial.get());
      X509_REVOKED_set_revocationDate(entry, since);
      X509_CRL_add0_revoked(list.get(), entry);
    }
    require(X509_CRL_sign(list.get(), key_.get(), EVP_sha256()));
    return written([&](BIO* out) { return PEM_write_bio_X509_CRL(out, list.get()); });
  }

  static std::string encrypted_key(const Identity& identity, const std::string& passphrase) {
    const std::shared_ptr<BIO> in(BIO_new_mem_buf(identity.key.c_str(), -1), BIO_free);
    return text_of(Key(PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, nullptr), EVP_PKEY_free),
                   std::string(passphrase).data());
  }

private:
  using Key = std::shared_ptr<EVP_PKEY>;
  using Certificate = std::shared_ptr<X509>;

  static void require(int result) {
    if (result <= 0) throw std::runtime_error("could not generate a test certificate");
  }

  static Key new_key() {
    return {EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free};
  }

  static Certificate unsigned_certificate(const std::string& name, const Key& key, long days) {
    constexpr long kDay = 86400;
    Certificate made(X509_new(), X509_free);
    X509_set_version(made.get(), X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(made.get()), -2 * kDay);
    X509_gmtime_adj(X509_getm_notAfter(made.get()), days * kDay);
    const auto add = [&](const char* field, const std::string& value) {
      require(X509_NAME_add_entry_by_txt(X509_get_subject_name(made.get()), field, MBSTRING_UTF8,
                                         reinterpret_cast<const unsigned char*>(value.data()),
                                         static_cast<int>(value.size()), -1, 0));
    };
    add("O", "pgweir");
    add("CN", name);
    require(X509_set_pubkey(made.get(), key.get()));
    extend(made, NID_subject_key_identifier, "hash");
    return made;
  }

  static void extend(const Certificate& subject, int nid, const std::string& value,
                     X509* issuer = nullptr) {
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer, subject.get(), nullptr, nullptr, 0);
    const std::shared_ptr<X509_EXTENSION> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()), X509_EXTENSION_free);
    require(X509_add_ext(subject.get(), extension.get(), -1));
  }

  void sign(const Certificate& subject) {
    ASN1_INTEGER_set(X509_get_serialNumber(subject.get()), ++serial_);
    X509_set_issuer_name(subject.get(), X509_get_subject_name(certificate_.get()));
    if (subject != certificate_)
      extend(subject, NID_authority_key_identifier, "keyid", certificate_.get());
    require(X509_sign(subject.get(), key_.get(), EVP_sha256()));
  }

  template <typename Write> static std::string written(const Write& write) {
    const std::shared_ptr<BIO> out(BIO_new(BIO_s_mem()), BIO_free);
    require(write(out.get()));
    std::string text(BIO_ctrl_pending(out.get()), '\0');
    require(BIO_read(out.get(), text.data(), static_cast<int>(text.size())));
    return text;
  }

  static std::string text_of(const Certificate& subject) {
    return written([&](BIO* out) { return PEM_write_bio_X509(out, subject.get()); });
  }

  static std::string text_of(const Key& key, char* passphrase) {
    const EVP_CIPHER* cipher = passphrase != nullptr ? EVP_aes_256_cbc() : nullptr;
    return written([&](BIO* out) {
      return PEM_write_bio_PrivateKey(out, key.get(), cipher, nullptr, 0, nullptr, passphrase);
    });
  }

  Key key_;
  Certificate certificate_;
  long serial_ = 0;
};

} // namespace weir::test
