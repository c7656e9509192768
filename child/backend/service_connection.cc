#include "child/backend/service_connection.h"

#include <algorithm>
#include <optional>

#include "common/base/log.h"
#include "common/config/config.h"

namespace weir::child {

ServiceOpening open_service_connection(const BackendServices& services, int node_id,
                                       const std::string& database,
                                       std::vector<std::pair<std::string, std::string>> parameters,
                                       ServiceConnection& connection, BackendLogin::Done done) {
  const auto& config = services.runtime.config();
  const std::string& user =
      config.sr_check_user.empty() ? config.health_check_user : config.sr_check_user;
  const std::string& password =
      config.sr_check_user.empty() ? config.health_check_password : config.sr_check_password;
  if (node_id < 0) return ServiceOpening::NoPrimary;
  if (user.empty()) return ServiceOpening::NoUser;
  std::optional<auth::Secret> secret;
  if (password.empty()) {
    secret = services.credentials.find(user);
  } else if (auto parsed = auth::Secret::parse(password, services.runtime.context().password_key)) {
    secret = std::move(*parsed);
  } else {
    log::warning("the password of the service connection cannot be used: {}",
                 parsed.error().one_line());
    return ServiceOpening::BadPassword;
  }
  BackendKey key;
  key.database = database;
  key.user = user;
  key.fixed = std::move(parameters);
  key.fixed.emplace_back("application_name", "pgweir service");
  std::sort(key.fixed.begin(), key.fixed.end());
  connection.backend = std::make_unique<Backend>(services, node_id, std::move(key));
  connection.login = std::make_unique<BackendLogin>(services, *connection.backend,
                                                    std::move(secret), std::move(done));
  connection.login->start();
  return ServiceOpening::Begun;
}

} // namespace weir::child
