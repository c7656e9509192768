#include "common/auth/verifier.h"

#include "common/auth/aes_password.h"
#include "common/auth/md5_password.h"
#include "common/auth/scram.h"
#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::auth {
namespace {

constexpr std::string_view kScramPrefix = "SCRAM-SHA-256$";
constexpr std::string_view kAesPrefix = "AES";
constexpr std::string_view kTextPrefix = "TEXT";
constexpr int kMaxStoredIterations = 10000000;

} // namespace

std::optional<ScramVerifier> parse_scram_verifier(std::string_view text) {
  if (!text.starts_with(kScramPrefix)) return std::nullopt;
  text.remove_prefix(kScramPrefix.size());
  // A missing separator leaves the server key empty, which the size check rejects.
  const auto iterations = number_between(take_until(text, ':'), 1, kMaxStoredIterations);
  auto salt = base64_decode(take_until(text, '$'));
  auto stored = base64_decode(take_until(text, ':'));
  auto server = base64_decode(text);
  if (!iterations || !salt || salt->empty() || !stored || !server) return std::nullopt;
  if (stored->size() != kScramKeySize || server->size() != kScramKeySize) return std::nullopt;
  return ScramVerifier{*iterations, std::move(*salt), std::move(*stored), std::move(*server)};
}

std::string format_scram_verifier(const ScramVerifier& verifier) {
  return std::string(kScramPrefix) + std::to_string(verifier.iterations) + ":" +
         base64_encode(verifier.salt) + "$" + base64_encode(verifier.stored_key) + ":" +
         base64_encode(verifier.server_key);
}

Secret Secret::from_plain(std::string_view password) {
  Secret secret;
  secret.text_ = password;
  return secret;
}

Secret Secret::from_stored(std::string_view text) {
  Secret secret;
  if (is_md5_hash(text)) {
    secret.kind_ = Kind::Md5;
    secret.text_ = text;
  } else if (auto verifier = parse_scram_verifier(text)) {
    secret.kind_ = Kind::Scram;
    secret.scram_ = std::move(*verifier);
  } else {
    const bool prefixed = text.starts_with(kTextPrefix) && text.size() > kTextPrefix.size();
    secret.text_ = prefixed ? text.substr(kTextPrefix.size()) : text;
  }
  return secret;
}

Result<Secret> Secret::parse(std::string_view text, std::string_view key) {
  if (!text.starts_with(kAesPrefix)) return from_stored(text);
  return decrypt_aes_password(text.substr(kAesPrefix.size()), key).transform(&from_plain);
}

} // namespace weir::auth
