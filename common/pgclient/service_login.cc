#include "common/pgclient/service_login.h"

#include "common/security/service_password.h"

namespace weir::security {

ServiceLogin service_login(const config::Config& config, const shmem::NodeView& view, int node,
                           const ServiceCredentials& credentials, ServiceRole role) {
  const shmem::Node& row = view.nodes.at(static_cast<std::size_t>(node));
  ServiceLogin login = service_login(config, config.backends.at(static_cast<std::size_t>(node)),
                                     row.address.view(), credentials, role);
  login.port = row.port;
  login.server = row.endpoint.server.id;
  return login;
}

ServiceLogin service_login(const config::Config& config, const config::BackendConfig& backend,
                           std::string_view address, const ServiceCredentials& credentials,
                           ServiceRole role) {
  ServiceLogin login;
  login.address = address;
  login.port = static_cast<int>(backend.port);
  login.discovered = backend.discovered;
  login.host = backend.hostname;
  login.tls = credentials.tls;
  std::string password;
  const bool has_own_user = role == ServiceRole::Health && !backend.health_check_user.empty();
  if (role == ServiceRole::Admin && !config.recovery_user.empty()) {
    login.user = config.recovery_user;
    login.database = config.recovery_database;
    password = config.recovery_password;
  } else if (!config.sr_check_user.empty() && !has_own_user) {
    login.user = config.sr_check_user;
    login.database = config.sr_check_database;
    password = config.sr_check_password;
  } else {
    login.user = backend.health_check_user;
    login.database = backend.health_check_database;
    password = backend.health_check_password;
  }
  login.tokens = credentials.tokens.for_user(config, login.user);
  // Without a usable password the caller reports the server's refusal.
  const auto stored = auth::service_password(credentials.settings->passwords, login.user, password,
                                             credentials.settings->password_key);
  use_password(login, stored.value_or(auth::ServicePassword()));
  if (!stored) login.password_error = stored.error().one_line();
  return login;
}

} // namespace weir::security
