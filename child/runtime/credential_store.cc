#include "child/runtime/credential_store.h"

#include "common/base/log.h"
#include "common/config/userlist.h"
#include <fstream>
#include <sstream>

namespace weir::child {

void CredentialStore::reload() {
  secrets_.clear();
  const std::string path = runtime_.config().resolve_path(runtime_.config().pool_passwd);
  if (path.empty()) return;
  std::ifstream file(path);
  if (!file) return; // rule 28: only an error once something needs it
  std::ostringstream text;
  text << file.rdbuf();
  const config::UserList list = config::parse_userlist(text.str());
  for (const auto& error : list.errors) log::warning("{}:{}: {}", path, error.line, error.message);
  for (const auto& [user, text_of_secret] : list.users) {
    if (auto secret = auth::Secret::parse(text_of_secret, runtime_.context().password_key)) {
      secrets_.insert_or_assign(user, std::move(*secret));
    } else {
      secrets_.erase(user);
      log::warning("{}: the secret of user \"{}\" cannot be used: {}", path, user,
                   secret.error().one_line());
    }
  }
}

std::optional<auth::Secret> CredentialStore::find(const std::string& user) const {
  const auto it = secrets_.find(user);
  if (it == secrets_.end()) return std::nullopt;
  return it->second;
}

} // namespace weir::child
