// Certificates that machines sign for themselves with the key that they share.
#include "common/etcd/trust.h"

#include <gtest/gtest.h>
#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstdio>
#include <memory>

namespace weir::etcd {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;

Certificate read(const std::string& pem) {
  BIO* text = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
  Certificate certificate(PEM_read_bio_X509(text, nullptr, nullptr, nullptr), &X509_free);
  BIO_free(text);
  return certificate;
}

bool trusts(const std::string& authority, const std::string& certificate, int purpose) {
  const Certificate root = read(authority);
  const Certificate leaf = read(certificate);
  X509_STORE* store = X509_STORE_new();
  X509_STORE_add_cert(store, root.get());
  X509_STORE_CTX* context = X509_STORE_CTX_new();
  X509_STORE_CTX_init(context, store, leaf.get(), nullptr);
  X509_STORE_CTX_set_purpose(context, purpose);
  const bool good = X509_verify_cert(context) == 1;
  X509_STORE_CTX_free(context);
  X509_STORE_free(store);
  return good;
}

Credentials sign(const char* key, const std::vector<std::string>& names) {
  const auto authority = Authority::derive(key);
  EXPECT_TRUE(authority);
  const auto credentials = authority->sign(names);
  EXPECT_TRUE(credentials) << credentials.error().one_line();
  return credentials.value_or(Credentials{});
}

TEST(Trust, MachinesWithTheSameKeyTakeEachOthersCertificates) {
  const Credentials one = sign("the key", {"db1", "10.0.0.1", "fd00::1"});
  const Credentials other = sign("the key", {});
  const Credentials stranger = sign("the Key", {"db1"});
  EXPECT_NE(one.certificate, other.certificate);
  EXPECT_TRUE(trusts(other.authority, one.certificate, X509_PURPOSE_SSL_SERVER));
  EXPECT_TRUE(trusts(other.authority, one.certificate, X509_PURPOSE_SSL_CLIENT));
  EXPECT_TRUE(trusts(one.authority, other.certificate, X509_PURPOSE_SSL_CLIENT));
  EXPECT_FALSE(trusts(one.authority, other.certificate, X509_PURPOSE_SSL_SERVER))
      << "it is for clients only";
  EXPECT_FALSE(trusts(one.authority, stranger.certificate, X509_PURPOSE_SSL_CLIENT));
  EXPECT_FALSE(trusts(stranger.authority, one.certificate, X509_PURPOSE_SSL_SERVER));
  const Certificate certificate = read(one.certificate);
  EXPECT_EQ(X509_check_host(certificate.get(), "db1", 0, 0, nullptr), 1);
  EXPECT_EQ(X509_check_host(certificate.get(), "db2", 0, 0, nullptr), 0);
  EXPECT_EQ(X509_check_ip_asc(certificate.get(), "fd00::1", 0), 1);
  EXPECT_TRUE(client_context(one));
}

// Machines of different releases must still come to the same key.
TEST(Trust, TheKeyOfAKeyStaysTheSame) {
  const Certificate authority = read(sign("the key", {}).authority);
  std::array<unsigned char, 32> digest{};
  unsigned size = 0;
  ASSERT_EQ(X509_pubkey_digest(authority.get(), EVP_sha256(), digest.data(), &size), 1);
  std::string text;
  for (std::size_t i = 0; i < 8; ++i) {
    std::array<char, 3> two{};
    std::snprintf(two.data(), two.size(), "%02x", digest[i]);
    text += two.data();
  }
  EXPECT_EQ(text, "bcd073f60c243c96");
}

TEST(Trust, RefusesWhatIsNoNameOrNoKey) {
  EXPECT_FALSE(Authority::derive(""));
  const auto authority = Authority::derive("k");
  ASSERT_TRUE(authority);
  for (const char* name : {"", "a,DNS:b", "a b", "a\nb", "@section"})
    EXPECT_FALSE(authority->sign({name})) << name;
  EXPECT_FALSE(client_context({}));
  EXPECT_FALSE(client_context({"no certificate", "", ""}));
  Credentials mixed = *authority->sign({});
  mixed.key = authority->sign({})->key;
  EXPECT_FALSE(client_context(mixed));
}

TEST(Trust, LoopbackIsToldByTheNameAlone) {
  for (const char* host : {"localhost", "127.0.0.1", "127.8.9.10", "::1"})
    EXPECT_TRUE(is_loopback(host)) << host;
  for (const char* host : {"", "db1", "10.0.0.1", "128.0.0.1", "::2", "localhost.example.com",
                           "127.0.0.1.example.com"})
    EXPECT_FALSE(is_loopback(host)) << host;
}

} // namespace
} // namespace weir::etcd
