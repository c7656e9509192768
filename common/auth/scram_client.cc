#include "common/auth/scram_client.h"

#include <optional>
#include <utility>

#include "common/auth/scram.h"
#include "common/base/number.h"
#include "common/base/sqlstate.h"

namespace weir::auth {
namespace {

constexpr int kMaxIterations = 1000000; // a hostile server must not make pgweir compute for minutes
constexpr std::size_t kMaxSalt = 1024;
constexpr std::string_view kOutOfTurn = "The server's message is out of sequence.";

} // namespace

ScramClient::ScramClient(Secret secret, KeyCache& cache, std::string channel_binding)
    : secret_(std::move(secret)), cache_(cache),
      gs2_header_(channel_binding.empty() ? "n,," : kScramBindingHeader),
      channel_binding_(std::move(channel_binding)), nonce_(scram_nonce()) {}

void ScramClient::binding_not_offered() {
  if (!channel_binding_.empty()) gs2_header_ = "y,,";
  channel_binding_.clear();
}

std::string ScramClient::first() const {
  return std::string(gs2_header_) + "n=,r=" + nonce_;
}

Result<std::string> ScramClient::keys_for(const std::string& salt, int iterations) {
  if (secret_.kind() == Secret::Kind::Plain) {
    const KeyCache::Keys& keys = cache_.keys(secret_.plain(), salt, iterations);
    server_key_ = keys.server_key;
    return keys.client_key;
  }
  if (secret_.kind() != Secret::Kind::Scram || secret_.client_key().empty()) {
    return fail(make_fatal(
        sqlstate::kInvalidPassword,
        "the server requires a password (SCRAM-SHA-256), but pgweir has none for this user"));
  }
  if (secret_.scram().salt != salt || secret_.scram().iterations != iterations) {
    return fail(make_fatal(
        sqlstate::kInvalidPassword, "the stored SCRAM verifier does not match the server's",
        "The salt or the iteration count differs.",
        "If the password has changed, log in once with the new one. A verifier in pool_passwd must be a copy from pg_authid."));
  }
  server_key_ = secret_.scram().server_key;
  return secret_.client_key();
}

Result<std::string> ScramClient::final(std::string_view message) {
  if (std::exchange(state_, State::Over) != State::Start) return malformed_scram(kOutOfTurn);
  if (message.size() > kMaxScramMessage)
    return malformed_scram("The server's message is too long.");
  ScramAttributes attributes(message);
  const auto nonce = attributes.take('r');
  const auto salt_text = attributes.take('s');
  const auto iterations_text = attributes.take('i');
  if (!nonce || !salt_text || !iterations_text)
    return malformed_scram("A field of the server's message is missing.");
  if (!valid_nonce(*nonce) || !nonce->starts_with(nonce_) || nonce->size() == nonce_.size()) {
    return malformed_scram("The server's nonce does not match the client nonce.");
  }
  const auto salt = base64_decode(*salt_text);
  const auto iterations = number_between(*iterations_text, 1, kMaxIterations);
  if (!salt || salt->empty() || salt->size() > kMaxSalt || !iterations) {
    return malformed_scram("The server's salt or iteration count is invalid.");
  }
  const Result<std::string> client_key = keys_for(*salt, *iterations);
  if (!client_key) return fail(client_key.error());
  const std::string binding = base64_encode(std::string(gs2_header_) + channel_binding_);
  const std::string without_proof = "c=" + binding + ",r=" + std::string(*nonce);
  auth_message_ = "n=,r=" + nonce_ + "," + std::string(message) + "," + without_proof;
  const std::string proof = xor_texts(*client_key, hmac_sha256(sha256(*client_key), auth_message_));
  state_ = State::Proved;
  return without_proof + ",p=" + base64_encode(proof);
}

Status ScramClient::verify(std::string_view message) {
  if (std::exchange(state_, State::Over) != State::Proved) return malformed_scram(kOutOfTurn);
  if (message.size() > kMaxScramMessage)
    return malformed_scram("The server's message is too long.");
  ScramAttributes attributes(message);
  const auto attribute = attributes.next();
  if (attribute && attribute->name == 'e') {
    return fail(make_fatal(sqlstate::kInvalidPassword,
                           "the server ended the SCRAM exchange with an error"));
  }
  if (!attribute || attribute->name != 'v')
    return malformed_scram("The server's last message has no signature.");
  const auto signature = base64_decode(attribute->value);
  if (!signature || !same_secret(*signature, hmac_sha256(server_key_, auth_message_))) {
    return fail(make_fatal(sqlstate::kInvalidPassword, "the server's SCRAM signature is incorrect",
                           "The server could not prove that it knows the password."));
  }
  return {};
}

} // namespace weir::auth
