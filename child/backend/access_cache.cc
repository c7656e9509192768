#include "child/backend/access_cache.h"

#include <cstring>

#include "common/auth/scram.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// The protocol does not tell trust from peer or cert, so a login that may have used one has.
LoginOrigin origin_of(const Backend& backend, const config::Config& config) {
  const std::string& address = backend.server.address;
  const bool uses_socket = address.starts_with('/') || address.starts_with('@');
  const bool may_use_certificate =
      !config.server_tls_cert_file.empty() && config.server_tls_sslmode != "disable";
  if (uses_socket || may_use_certificate) return LoginOrigin::OwnUser;
  const bool is_loopback = address.starts_with("127.") || address == "::1";
  return is_loopback ? LoginOrigin::Loopback : LoginOrigin::OwnAddress;
}

} // namespace

AccessCache::AccessCache(Runtime& runtime, const Cluster& cluster)
    : runtime_(runtime), cluster_(cluster), table_(runtime.context().mapping->login_verdicts()) {}

AccessCache::Id AccessCache::id(const BackendKey& key,
                                const std::optional<auth::Secret>& secret) const {
  std::string& text = next_text_;
  text.assign(1, key.on_nodes ? 'n' : 'e');
  // Only the last part can contain a zero byte, and no parameter name is empty.
  const auto add = [&text](const std::string& part) { text.append(part.c_str(), part.size() + 1); };
  for (const std::string* part : {&key.database, &key.user, &key.replication}) add(*part);
  for (const auto& [name, value] : key.fixed) {
    add(name);
    add(value);
  }
  if (secret) {
    text += {'\0', secret->is_token() ? 't' : static_cast<char>(secret->kind())};
    if (secret->kind() == auth::Secret::Kind::Plain) text += secret->plain();
    if (secret->kind() == auth::Secret::Kind::Md5) text += secret->md5_hash();
    text += secret->client_key();
  }
  if (auth::same_secret(text, last_text_)) return last_id_;
  const std::string digest = auth::sha256(runtime_.context().salt_seed + text);
  std::memcpy(&last_id_.bucket, digest.data(), sizeof last_id_.bucket);
  std::memcpy(&last_id_.tag, digest.data() + sizeof last_id_.bucket, sizeof last_id_.tag);
  last_text_.swap(text);
  return last_id_;
}

std::optional<AccessVerdict> AccessCache::find(Id id, Monotonic arrival) const {
  const auto found = table_.find(id);
  if (!found) return std::nullopt;
  const Monotonic now = runtime_.loop().now();
  const bool is_recent = now - found->began < Milliseconds(runtime_.config().login_cache_ttl);
  if (found->began < arrival && !(is_recent && table_.is_current(*found, now))) return std::nullopt;
  return AccessVerdict{found->accepted, static_cast<auth::AskedMethod>(found->method),
                       found->began,    false,
                       found->was_slow, static_cast<LoginOrigin>(found->origin)};
}

std::optional<AccessVerdict> AccessCache::find_expired(Id id) const {
  const Milliseconds ttl(runtime_.config().login_cache_ttl);
  const std::chrono::seconds grace(runtime_.config().login_cache_grace);
  const auto found = table_.find(id);
  if (ttl.count() == 0 || grace.count() == 0 || !found || table_.is_revoked(*found))
    return std::nullopt;
  return find(id, runtime_.loop().now() - ttl - grace);
}

std::optional<AccessVerdict> AccessCache::find_renewable(Id id) const {
  const auto verdict = find_expired(id);
  const bool is_current = verdict && table_.is_current({verdict->began}, runtime_.loop().now());
  return is_current ? verdict : std::nullopt;
}

bool AccessCache::is_password_current(const std::string& user,
                                      const std::optional<auth::Secret>& secret,
                                      auth::AskedMethod method) const {
  const auto verdict = find(password_id(user, secret));
  return verdict && verdict->method == method;
}

std::optional<AccessVerdict> AccessCache::record(const BackendKey& key,
                                                 const std::optional<auth::Secret>& secret,
                                                 const Backend& backend,
                                                 const LoginFailure* failure) {
  const int primary = backend.servers()->writer();
  if (backend.node() != primary && cluster_.node_accepts(primary)) return std::nullopt;
  if (failure != nullptr && failure->kind != LoginFailure::Kind::NeedPassword) {
    if (failure->kind == LoginFailure::Kind::Refused) table_.erase(id(key, secret));
    return std::nullopt;
  }
  const bool trusted = backend.auth_method == auth::AskedMethod::Trust;
  const Id anonymous =
      id({key.database, key.user, key.replication, {}, key.on_nodes}, std::nullopt);
  if (trusted && backend.node() != primary) {
    // A lax standby must not open the primary's pooled connections to a client without a password.
    const auto earlier = table_.find(anonymous);
    if (earlier && !earlier->accepted) return std::nullopt;
  }
  const auto method = static_cast<std::uint8_t>(backend.auth_method);
  const bool was_slow = runtime_.loop().now() - backend.connected_at >= kSlowVerdict;
  const LoginOrigin origin = origin_of(backend, runtime_.config());
  const auto seen_as = static_cast<std::uint8_t>(origin);
  if (failure == nullptr || !key.fixed.empty())
    table_.store(id(key, secret),
                 {backend.connected_at, method, failure == nullptr, was_slow, seen_as});
  table_.store(anonymous, {backend.connected_at, method, trusted, was_slow, seen_as});
  const bool is_own_password = backend.auth_method == auth::AskedMethod::Scram ||
                               backend.auth_method == auth::AskedMethod::Md5;
  if (failure == nullptr && is_own_password && backend.node() == cluster_.nodes().primary &&
      backend.servers()->replicates())
    table_.store(password_id(key.user, secret), {backend.connected_at, method, true});
  return AccessVerdict{.accepted = failure == nullptr,
                       .method = backend.auth_method,
                       .began = backend.connected_at,
                       .origin = origin};
}

} // namespace weir::child
