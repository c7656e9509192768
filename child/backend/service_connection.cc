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
  const std::string& user = services.credentials.service_user();
  if (node_id < 0) return ServiceOpening::NoPrimary;
  if (user.empty()) return ServiceOpening::NoUser;
  auto secret = services.credentials.for_service(user);
  if (!secret) {
    log::warning("the password of the service connection cannot be used: {}",
                 secret.error().one_line());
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
                                                    std::move(*secret), std::move(done));
  connection.login->start();
  return ServiceOpening::Begun;
}

} // namespace weir::child
