#include "child/backend/service_client.h"

#include <algorithm>
#include <utility>

#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

constexpr Milliseconds kServiceTick{100};

} // namespace

ServiceClient::ServiceClient(const BackendServices& services) : services_(services) {
  timer_.set(services.runtime.loop(), [this] { tick(); });
}

void ServiceClient::run(ServiceQuery query, CallbackGuard& guard, Done done) {
  queue_.push_back({std::move(query), guard.token(), std::move(done),
                    services_.runtime.loop().now() + kDeadline});
  if (!timer_.armed()) timer_.arm(kServiceTick);
  dispatch();
}

void ServiceClient::dispatch() {
  if (services_.cluster.login_node() < 0) return;
  for (auto it = queue_.begin(); it != queue_.end();) {
    Slot* slot = it->wanted.expired() ? nullptr : slot_for(it->query.login);
    if (slot == nullptr) {
      ++it;
      continue;
    }
    slot->request = std::move(*it);
    it = queue_.erase(it);
    if (slot->login == slot->request->query.login && is_usable(*slot)) {
      send(*slot);
    } else {
      connect(*slot);
    }
  }
}

// One connection serves each login. Other logins replace the least recently used connection.
ServiceClient::Slot* ServiceClient::slot_for(const BackendKey& login) {
  Slot* oldest = nullptr;
  for (Slot& slot : slots_) {
    if (slot.login == login) return slot.request ? nullptr : &slot;
    if (!slot.request && (oldest == nullptr || slot.idle_since < oldest->idle_since))
      oldest = &slot;
  }
  return oldest;
}

bool ServiceClient::is_usable(const Slot& slot) const {
  if (slot.connection == nullptr) return false;
  const Backend& backend = slot.connection->backend();
  return backend.alive() && backend.node() == services_.cluster.login_node() &&
         !backend.has_moved() && !backend.has_old_tls_settings();
}

void ServiceClient::connect(Slot& slot) {
  slot.connection.reset();
  slot.login = slot.request->query.login;
  Result<std::optional<auth::Secret>> secret = services_.credentials.for_service(slot.login.user);
  if (!secret) return finish(slot, fail(secret.error()));
  BackendKey key = slot.login;
  // Closing the connection at the deadline would not stop a query that waits for a lock.
  key.fixed.emplace_back("statement_timeout", std::to_string(Milliseconds(kDeadline).count()));
  const int node = services_.cluster.login_node();
  auto logged_in = [this, &slot, node](const LoginFailure* failure) {
    if (failure == nullptr) return send(slot);
    if (failure->kind == LoginFailure::Kind::Saturated) services_.cluster.recall_idle(node);
    if (!failure->is_refusal()) return retry(slot, failure->error.message);
    slot.connection.reset();
    finish(slot, fail(failure->error));
    slot.idle_since = {}; // the next new login takes this slot, not one that works
    dispatch();
  };
  slot.connection = std::make_unique<UnpooledConnection>(services_, node, std::move(key),
                                                         std::move(*secret), logged_in);
}

void ServiceClient::send(Slot& slot) {
  const ServiceQuery& query = slot.request->query;
  slot.connection->query(query.sql, query.parameters, [this, &slot](InternalResult& result) {
    if (result.lost) return retry(slot, result.error->message);
    last_failure_.clear();
    finish(slot, result.error ? fail(*result.error) : Result<QueryRows>(std::move(result.rows)));
    dispatch();
  });
}

void ServiceClient::retry(Slot& slot, std::string cause) {
  last_failure_ = std::move(cause);
  slot.connection.reset();
  queue_.push_front(*std::exchange(slot.request, std::nullopt));
}

void ServiceClient::finish(Slot& slot, Result<QueryRows> result) {
  slot.idle_since = services_.runtime.loop().now();
  deliver(*std::exchange(slot.request, std::nullopt), std::move(result));
}

void ServiceClient::deliver(Request request, Result<QueryRows> result) {
  services_.runtime.loop().defer([request = std::move(request), result = std::move(result)] {
    if (!request.wanted.expired()) request.done(result);
  });
}

void ServiceClient::tick() {
  const Monotonic now = services_.runtime.loop().now();
  bool connected = false;
  for (Slot& slot : slots_) {
    if (slot.request && (now >= slot.request->deadline || !is_usable(slot))) retry(slot, {});
    if (!slot.request && now - slot.idle_since >= kIdleTimeout) slot.connection.reset();
    connected = connected || slot.connection != nullptr;
  }
  queue_.remove_if([&](const Request& request) {
    if (now < request.deadline) return request.wanted.expired();
    deliver(request, fail(make_error(sqlstate::kCannotConnectNow, "no server answered in time",
                                     last_failure_)));
    return true;
  });
  if (connected || !queue_.empty()) timer_.arm(kServiceTick);
  dispatch();
}

} // namespace weir::child
