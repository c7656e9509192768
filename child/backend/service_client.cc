#include "child/backend/service_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kServiceTick{100};

// A standby's catalog is current only while there is no primary that could change it.
int service_node(const ServerGroup& servers, ledger::ServiceUse use) {
  if (use == ledger::ServiceUse::Login) return servers.login_node();
  const shmem::NodeView& view = servers.nodes();
  for (int id = 0; view.primary < 0 && id < view.count; ++id) {
    if (view.at(id).usable() && !view.at(id).not_following()) return id;
  }
  return view.primary;
}

// -1 if a reload has removed the node that `as_client` names.
int node_for(const ClientLoginUse& as_client, int usual, const shmem::NodeView& view) {
  if (as_client.node < 0) return usual;
  return as_client.node == shmem::kDirectNode || view.has(as_client.node) ? as_client.node : -1;
}

// The server found no such table, function, operator or type.
bool lacks_object(const Error& error) {
  return error.sqlstate == "42P01" || error.sqlstate == "42883" ||
         error.sqlstate == sqlstate::kUndefinedObject;
}

} // namespace

ServiceClient::ServiceClient(const BackendServices& services)
    : services_(services),
      budget_(
          services.runtime.context().mapping->service_rows(), services.runtime.context().slot,
          [this] { schedule(); }, [this](int child) { services_.runtime.wake_child(child); }) {}

void ServiceClient::run(ServiceQuery query, CallbackGuard& guard, Done done) {
  const bool needs_role_path =
      query.may_need_role_path && need_role_path_.contains({query.login.database, query.sql});
  enqueue({std::move(query), guard.token(), std::move(done), new_deadline()},
          needs_role_path ? ServiceSearchPath::OfRole : ServiceSearchPath::Catalog);
}

void ServiceClient::enqueue(Request request, ServiceSearchPath search_path) {
  const ServiceQuery& query = request.query;
  auto channel = std::ranges::find_if(channels_, [&](const Channel& one) {
    return one.use == query.use && one.login == query.login && one.search_path == search_path &&
           one.as_client == query.as_client;
  });
  if (channel == channels_.end())
    channel =
        channels_.insert(channel, Channel{query.login, query.as_client, query.use, search_path});
  request.sent = false;
  channel->queue.push_back(std::move(request));
  if (channel->slot != nullptr) channel->slot->set_idle(false, services_.runtime.loop().now());
  schedule();
}

void ServiceClient::on_wake() {
  if (!budget_.empty() || !channels_.empty()) schedule();
}

void ServiceClient::close_idle(const std::function<bool(std::string_view database)>& unwanted) {
  for (Channel& channel : channels_) {
    if (channel.connection != nullptr && !channel.connection->busy() && channel.queue.empty() &&
        unwanted(channel.login.database))
      channel.connection->terminate([this, &channel] { disconnect(channel); });
  }
}

void ServiceClient::update() {
  budget_.update(static_cast<int>(services_.runtime.config().max_service_connections),
                 services_.runtime.loop().now());
  for (Channel& channel : channels_) {
    if (is_paused(channel)) {
      for (Request& request : channel.queue) request.deadline = new_deadline();
    }
    expire(channel);
    advance(channel);
  }
  channels_.remove_if([](const Channel& one) { return one.queue.empty() && !one.connection; });
  if (!timer_.armed() && (!budget_.empty() || !channels_.empty())) timer_.arm(kServiceTick);
}

// Catalog lookups go on, because PAUSE waits for the sessions that need their answers.
bool ServiceClient::is_paused(const Channel& channel) const {
  return !channel.login.on_nodes && services_.control.state().paused(channel.login.database);
}

Monotonic ServiceClient::new_deadline() const {
  const Milliseconds timeout(services_.runtime.config().internal_query_timeout);
  return services_.runtime.loop().now() + timeout;
}

void ServiceClient::disconnect_entries() {
  for (Channel& channel : channels_) {
    if (!channel.login.on_nodes) disconnect(channel);
  }
  on_wake();
}

void ServiceClient::expire(Channel& channel) {
  channel.queue.remove_if([&](Request& request) {
    if (request.wanted.expired()) return true;
    if (!request.sent && request.query.still_needed && !request.query.still_needed()) {
      deliver(request, QueryRows{});
      return true;
    }
    if (services_.runtime.loop().now() < request.deadline) return false;
    std::string detail = channel.last_failure;
    if (detail.empty() && channel.slot != nullptr && !channel.slot->held())
      detail = "No service connection was free; see max_service_connections.";
    deliver(request, fail(make_fatal(sqlstate::kCannotConnectNow,
                                     "no server answered an internal query in time", detail,
                                     "See internal_query_timeout.")));
    return true;
  });
}

// Takes the channel's next step: request a slot, connect, send, idle or close.
void ServiceClient::advance(Channel& channel) {
  const Monotonic now = services_.runtime.loop().now();
  const int usual = service_node(*servers_of(services_, channel.login), channel.use);
  const int node =
      is_paused(channel) ? -1 : node_for(channel.as_client, usual, services_.cluster.nodes());
  if (channel.connection != nullptr && !channel.connection->serves(node)) disconnect(channel);
  if (channel.connection == nullptr) {
    if (channel.queue.empty() || node < 0 || now < channel.retry_at) return channel.slot.reset();
    if (channel.slot == nullptr) channel.slot = budget_.request(channel.use, now);
    if (channel.slot->held()) connect(channel, node);
    return;
  }
  if (channel.connection->busy()) return;
  channel.slot->set_idle(channel.queue.empty(), now);
  // One query always runs, or slow logins would use up every time slice.
  const bool must_end =
      channel.slot->state() == ledger::ServiceSlot::State::Revoked || channel.as_client.one_query;
  if (must_end && (channel.used || channel.queue.empty()))
    return channel.connection->terminate([this, &channel] { disconnect(channel); });
  if (!channel.queue.empty()) send(channel);
}

void ServiceClient::connect(Channel& channel, int node) {
  auto secret = channel.as_client.node >= 0 ? channel.as_client.secret
                                            : services_.credentials.for_service(channel.login.user);
  if (!secret) return refuse(channel, secret.error());
  // The timeout ends the query even if this process is killed and cannot cancel it.
  const ServiceSettings settings{
      .statement_timeout = Milliseconds(services_.runtime.config().internal_query_timeout),
      .search_path = channel.search_path};
  const auto applied = channel.as_client.one_query ? std::nullopt : std::optional(settings);
  auto logged_in = [this, &channel, node](const LoginFailure* failure) {
    if (failure == nullptr) return schedule();
    const bool full = failure->kind == LoginFailure::Kind::Saturated;
    // A lookup is optional, so it does not compete with clients for a full server.
    if (failure->is_refusal() || (full && channel.use == ledger::ServiceUse::Lookup))
      return refuse(channel, failure->error);
    if (full) services_.cluster.recall_idle(node);
    retry(channel, failure->error.message);
  };
  channel.used = channel.set_up = false;
  channel.connection =
      std::make_unique<UnpooledConnection>(services_, node, channel.login, std::move(*secret),
                                           applied, logged_in, channel.as_client.server);
}

void ServiceClient::send(Channel& channel) {
  channel.used = channel.queue.front().sent = true;
  auto answered = [this, &channel](InternalResult& result) { on_answer(channel, result); };
  const ServiceQuery& query = channel.queue.front().query;
  if (!query.behind_pooler.empty() && !channel.connection->has_own_session())
    return channel.connection->query(query.behind_pooler, query.parameters, answered);
  const bool sets_up = !query.setup.empty() && !std::exchange(channel.set_up, true);
  channel.connection->query(sets_up ? fmt::format("{};\n{}", query.setup, query.sql) : query.sql,
                            query.parameters, answered);
}

void ServiceClient::on_answer(Channel& channel, InternalResult& result) {
  if (result.lost) return retry(channel, result.error->message);
  schedule();
  channel.last_failure.clear();
  if (result.error) channel.set_up = false;
  if (channel.queue.empty() || !channel.queue.front().sent) return; // it has expired
  Request request = std::move(channel.queue.front());
  channel.queue.pop_front();
  const ServiceQuery& query = request.query;
  const bool has_role_path = channel.search_path == ServiceSearchPath::OfRole;
  if (result.error && query.may_need_role_path && !has_role_path && lacks_object(*result.error))
    return enqueue(std::move(request), ServiceSearchPath::OfRole);
  if (!result.error && has_role_path &&
      need_role_path_.emplace(query.login.database, query.sql).second)
    log::warning(
        "auth_query in database \"{}\" depends on search_path, which the database's owner can change; schema-qualify the names in the query",
        query.login.database);
  if (!result.error && result.rows.empty() && !query.if_empty.empty() && !has_role_path) {
    request.query.sql = std::exchange(request.query.if_empty, {});
    return enqueue(std::move(request), channel.search_path);
  }
  deliver(request, result.error ? fail(*result.error) : Result<QueryRows>(std::move(result.rows)));
}

void ServiceClient::disconnect(Channel& channel) {
  channel.connection.reset();
  channel.slot.reset(); // schedules an update
  if (!channel.queue.empty()) channel.queue.front().sent = false;
}

void ServiceClient::retry(Channel& channel, std::string cause) {
  channel.last_failure = std::move(cause);
  channel.retry_at = services_.runtime.loop().now() + kServiceTick / 2;
  disconnect(channel);
}

void ServiceClient::refuse(Channel& channel, Error error) {
  error.severity = Severity::Fatal;
  for (Request& request : std::exchange(channel.queue, {})) deliver(request, fail(error));
  disconnect(channel);
}

void ServiceClient::deliver(Request& request, Result<QueryRows> result) {
  services_.runtime.loop().defer([request = std::move(request), result = std::move(result)] {
    if (!request.wanted.expired()) request.done(result);
  });
}

} // namespace weir::child
