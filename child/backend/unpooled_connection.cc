#include "child/backend/unpooled_connection.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "child/backend/address_watch.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// As server_version_num, for PostgreSQL 10 and later. The minor version is left out.
int major_version_of(const Backend& backend) {
  const auto version = backend.parameters.find("server_version");
  if (version == backend.parameters.end()) return 0;
  return static_cast<int>(std::clamp(std::strtol(version->second.c_str(), nullptr, 10), 0L, 99L)) *
         10000;
}

} // namespace

UnpooledConnection::UnpooledConnection(const BackendServices& services, int node, BackendKey key,
                                       std::optional<auth::Secret> secret,
                                       std::optional<ServiceSettings> settings,
                                       BackendLogin::Done logged_in, ServerAddress server)
    : services_(services), session_(settings.value_or(ServiceSettings{}).search_path),
      logged_in_(std::move(logged_in)) {
  key.fixed.emplace_back("application_name", "pgweir service");
  backend_ = std::make_unique<Backend>(services, node, std::move(key));
  backend_->server = std::move(server);
  auto done = [this, settings, secret](const LoginFailure* failure) {
    backend_->set_user(this);
    services_.runtime.loop().destroy_later(std::move(login_));
    if (failure == nullptr) backend_->set_state(BackendState::Busy);
    if (failure != nullptr || !settings) return end_login(failure);
    apply(*settings, secret);
  };
  login_ = std::make_unique<BackendLogin>(services, *backend_, std::move(secret),
                                          guard_.wrap(std::move(done)));
}

UnpooledConnection::UnpooledConnection(const BackendServices& services,
                                       std::unique_ptr<Backend> backend)
    : services_(services), session_(ServiceSettings{}.search_path), backend_(std::move(backend)) {
  backend_->set_user(this);
  services_.addresses.add_unpooled(*backend_, guard_.token());
}

void UnpooledConnection::apply(ServiceSettings settings,
                               const std::optional<auth::Secret>& secret) {
  settings.server_version = major_version_of(*backend_);
  auto applied = [this, secret](InternalResult& result) {
    if (!result.error) return identify(secret);
    fail_login(result.lost ? LoginFailure::Kind::Unreachable : LoginFailure::Kind::Refused,
               *result.error);
  };
  query_qualified(ServiceSession::kOpeningQuery, [this, settings, applied](InternalResult& result) {
    if (result.error) return applied(result);
    result.rows.resize(1);
    auto& row = result.rows.front();
    row.resize(2);
    const std::string sql =
        session_.open(settings, backend_->pid, row[0].value_or(""), row[1].value_or(""));
    sql.empty() ? applied(result) : query_qualified(sql, applied);
  });
}

// A WAL sample or a notification from a replaced primary would be wrong without any error.
void UnpooledConnection::identify(const std::optional<auth::Secret>& secret) {
  services_.addresses.add_unpooled(*backend_, guard_.token());
  // A health check reports a move to every child, and also if the pools are empty.
  const std::string_view sql =
      backend_->endpoint()->by_health ? "" : services_.addresses.query_for(*backend_);
  if (sql.empty()) return end_login(nullptr);
  query(sql, {}, [this, sql, secret](InternalResult& result) {
    if (result.lost) return fail_login(LoginFailure::Kind::Unreachable, *result.error);
    services_.addresses.on_answer(*backend_, sql, result, secret);
    if (backend_->standing() == Standing::Current) return end_login(nullptr);
    fail_login(LoginFailure::Kind::NotUsable, other_server_error(*backend_));
  });
}

void UnpooledConnection::fail_login(LoginFailure::Kind kind, Error error) {
  const LoginFailure failure{.kind = kind, .error = std::move(error)};
  end_login(&failure);
}

UnpooledConnection::~UnpooledConnection() {
  if (query_ != nullptr) query_->abandon();
  backend_->set_user(nullptr);
  backend_->close(CloseCause::Service);
  services_.runtime.loop().destroy_later(std::move(login_));
  services_.runtime.loop().destroy_later(std::move(backend_));
}

bool UnpooledConnection::serves(int node) const {
  return (busy() || backend_->alive()) && backend_->node() == node && !backend_->has_moved() &&
         backend_->standing() == Standing::Current && !backend_->has_old_tls_settings();
}

void UnpooledConnection::query(std::string_view sql, const std::vector<std::string>& parameters,
                               InternalQuery::Done done) {
  if (parameters.empty()) return query_qualified(session_.query(sql), std::move(done));
  // The extended protocol has SET LOCAL only in a transaction block. If a setting fails, so does
  // the statement. COMMIT also ends a failed block.
  std::string messages;
  wire::encode_query(messages, "BEGIN; " + session_.query(""));
  wire::encode_parse(messages, "", sql);
  wire::encode_bind(messages, "", "",
                    std::vector<wire::TextValue>(parameters.begin(), parameters.end()));
  wire::encode_execute(messages, "", 0);
  wire::encode_sync(messages);
  wire::encode_query(messages, "COMMIT");
  send(std::move(messages), std::move(done), 3);
}

void UnpooledConnection::query_qualified(std::string_view sql, InternalQuery::Done done) {
  send(wire::query_message(sql), std::move(done));
}

void UnpooledConnection::send(std::string messages, InternalQuery::Done done, int ready_expected) {
  auto finished = [this, done = std::move(done)](InternalResult& result) {
    query_ = nullptr;
    backend_->set_user(this);
    done(result);
  };
  query_ = InternalQuery::start(services_, *backend_, std::move(messages), ready_expected,
                                std::move(finished));
}

void UnpooledConnection::terminate(std::function<void()> closed) {
  if (!backend_->alive()) return closed();
  closed_ = std::move(closed);
  close_deadline_.set(services_.runtime.loop(),
                      [this] { backend_->give_up({}, CloseCause::Service); });
  close_deadline_.arm(std::chrono::seconds(1));
  std::string message;
  wire::encode_terminate(message);
  backend_->send(message);
}

void UnpooledConnection::on_backend_lost(Backend&, const Error&) {
  if (closed_) std::exchange(closed_, nullptr)();
}

} // namespace weir::child
