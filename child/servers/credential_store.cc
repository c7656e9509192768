#include "child/servers/credential_store.h"

#include <algorithm>

#include "common/base/record.h"
#include "common/security/token_source.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

std::string user_of_account(const std::string& account) {
  return account.substr(0, account.find('\0'));
}

} // namespace

std::string stored_form(const auth::Secret& secret) {
  if (secret.kind() == auth::Secret::Kind::Plain) return "TEXT" + secret.plain();
  return secret.kind() == auth::Secret::Kind::Md5 ? secret.md5_hash()
                                                  : auth::format_scram_verifier(secret.scram());
}

const auth::Secret& current_secret(const auth::Secret& own, const auth::Secret* latest,
                                   const auth::Secret* stored) {
  using Kind = auth::Secret::Kind;
  for (const auth::Secret* newer : {latest, stored}) {
    if (newer == nullptr || (newer->kind() == Kind::Scram && newer->client_key().empty())) continue;
    // A password works with every method of the server, a hash with only one.
    if (newer->kind() == Kind::Plain || own.kind() != Kind::Plain) return *newer;
  }
  return own;
}

CredentialStore::CredentialStore(Runtime& runtime, Siblings& siblings)
    : runtime_(runtime), siblings_(siblings), keys_(runtime.context().salt_seed) {
  siblings.take(Siblings::Kind::Credential, [this](Bytes message, UniqueFd) { receive(message); });
  reload();
}

void CredentialStore::reload() {
  keys_.set_iterations(static_cast<int>(runtime_.config().scram_iterations));
  std::erase_if(accepted_, [this](const auto& entry) {
    return entry.second.stored != find(user_of_account(entry.first));
  });
  const auth::PasswordFile& file = runtime_.security().passwords;
  std::size_t verifiers = 0;
  for (std::size_t i = 0; i < file.size(); ++i) {
    if (file.kind(i) == auth::Secret::Kind::Scram) ++verifiers;
  }
  mostly_scram_ = 2 * verifiers >= file.size();
}

std::optional<auth::Secret> CredentialStore::find(const std::string& user) const {
  const auth::Secret* secret = runtime_.security().passwords.find(user);
  return secret != nullptr ? std::optional(*secret) : std::nullopt;
}

const std::string& CredentialStore::service_user() const {
  const config::Config& config = runtime_.config();
  return config.sr_check_user.empty() ? config.health_check_user : config.sr_check_user;
}

Result<std::optional<auth::Secret>> CredentialStore::for_service(const std::string& user) const {
  const config::Config& config = runtime_.config();
  if (security::uses_token(config, user)) return std::optional(auth::Secret::token());
  std::string_view password;
  if (user == config.health_check_user) password = config.health_check_password;
  if (user == config.sr_check_user) password = config.sr_check_password;
  if (password.empty()) return find(user);
  Result<auth::Secret> secret = auth::Secret::parse(password, runtime_.security().password_key);
  if (!secret) return fail(secret.error());
  return std::optional(std::move(*secret));
}

std::optional<auth::Secret> CredentialStore::forced(const config::DatabaseRoute& route) const {
  if (!route.password) return find(*route.user);
  const auth::Secret secret = auth::Secret::from_stored(*route.password);
  return secret.kind() == auth::Secret::Kind::Plain ? auth::Secret::from_plain(*route.password)
                                                    : secret;
}

// The same name on unrelated servers is not the same role, and must not get the other's password.
std::string CredentialStore::account_of(const DatabaseTarget& target) const {
  const config::RoutePtr route = runtime_.route(target.database, target.user);
  const bool is_role_of_nodes =
      route->server && !route->server->direct() && !route->server->password;
  return is_role_of_nodes ? target.user : target.user + '\0' + target.database;
}

std::optional<auth::Secret>
CredentialStore::for_server(const DatabaseTarget& target,
                            const std::optional<auth::Secret>& own) const {
  if (own && own->is_token()) return own;
  const config::RoutePtr route = runtime_.route(target.database, target.user);
  const auto& server = route->server;
  if (server && server->user == target.user && server->password) return forced(*server);
  if (!own) return std::nullopt;
  return current_secret(*own, latest(target), runtime_.security().passwords.find(target.user));
}

const auth::Secret* CredentialStore::latest(const DatabaseTarget& target) const {
  const auto it = accepted_.find(account_of(target));
  return it != accepted_.end() ? &it->second.secret : nullptr;
}

// True if the secret is new.
bool CredentialStore::remember(const std::string& account, const auth::Secret& secret,
                               std::int64_t when_us) {
  Accepted& known = accepted_[account];
  if (when_us <= known.when_us) return false;
  const bool changed = known.secret != secret;
  known = {secret, when_us, find(user_of_account(account))};
  return changed;
}

void CredentialStore::accepted(const DatabaseTarget& target, const auth::Secret& secret,
                               Monotonic when) {
  if (secret.is_token()) return; // it must not reach the user's other clients
  const std::int64_t when_us = monotonic_microseconds(when);
  const std::string account = account_of(target);
  if (!remember(account, secret, when_us) || secret == find(target.user)) return;
  std::string message;
  record::encode(message, std::tuple{account, stored_form(secret), secret.client_key(), when_us});
  const process::RoleContext& context = runtime_.context();
  for (int slot = 0; slot < context.mapping->children(); ++slot) {
    if (slot != context.slot && context.mapping->child_row(slot).pid != 0)
      siblings_.send(slot, Siblings::Kind::Credential, message);
  }
}

void CredentialStore::receive(Bytes message) {
  auto fields =
      record::decode<std::tuple<std::string, std::string, std::string, std::int64_t>>(message);
  if (!fields) return;
  auto& [account, stored, client_key, when_us] = *fields;
  auth::Secret secret = auth::Secret::from_stored(stored);
  secret.set_client_key(std::move(client_key));
  remember(account, secret, when_us);
}

void CredentialStore::forget_unless(const std::function<bool(const std::string&)>& in_use) {
  std::erase_if(accepted_,
                [&](const auto& entry) { return !in_use(user_of_account(entry.first)); });
}

} // namespace weir::child
