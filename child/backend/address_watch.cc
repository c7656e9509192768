#include "child/backend/address_watch.h"

#include <set>

#include "child/protocol/retry.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kAddressTick{250};
static_assert(2 * kAddressTick.count() < shmem::EndpointRow::kInUseMs);

std::uint64_t key_of(const ServerAddress& server, std::uint64_t entry) {
  const std::uint64_t port = 2 * static_cast<std::uint64_t>(server.port);
  return (std::hash<std::string>()(server.address) + port + 2 * entry) | 1U;
}

bool is_direct(const ServerEndpoint& endpoint) {
  return endpoint.server.id != 0 && !endpoint.forwarded;
}

// The latest connection to its address has reached another server than the entry is known for.
bool is_in_doubt(const KnownEndpoint& known, const Sighting& latest) {
  const bool are_standbys = known.server.in_recovery && latest.in_recovery;
  return known.server.id == 0 || (known.server.id != latest.id && !are_standbys && !known.balances);
}

ServerEndpoint endpoint_in(const QueryRows& rows, const ServerAddress& server) {
  if (rows.size() != 1) return {};
  std::vector<std::string_view> cells;
  for (const std::optional<std::string>& cell : rows.front())
    cells.push_back(cell ? std::string_view(*cell) : std::string_view());
  return parse_sighting(cells, server.address, server.port);
}

} // namespace

Error other_server_error(const Backend& backend) {
  return make_error(sqlstate::kCannotConnectNow,
                    fmt::format("the address of {} leads to {}, but {} is still in use there",
                                backend.name(), describe(backend.sighting),
                                describe(backend.endpoint()->server)));
}

AddressWatch::AddressWatch(const BackendServices& services, std::function<void(bool)> on_change)
    : services_(services), on_change_(std::move(on_change)) {}

void AddressWatch::add_unpooled(Backend& backend, std::weak_ptr<void> alive) {
  std::erase_if(unpooled_, [](const Unpooled& one) { return one.alive.expired(); });
  unpooled_.push_back({&backend, std::move(alive)});
}

template <typename Visit> void AddressWatch::for_each_connection(Visit visit) const {
  for (Backend* backend : services_.backend_rows.backends()) {
    if (backend != nullptr) visit(*backend);
  }
  for (const Unpooled& one : unpooled_) {
    if (!one.alive.expired()) visit(*one.backend);
  }
}

shmem::EndpointRow* AddressWatch::find_row(const ServerAddress& server, std::uint64_t entry) {
  shmem::EndpointRow* row =
      services_.runtime.context().mapping->endpoints().find(key_of(server, entry), now_ms());
  if (row == nullptr && !std::exchange(warned_of_full_table_, true))
    log::warning("too many server addresses are in use, so pgweir cannot notice if {}:{} moves to "
                 "another server; run RECONNECT after such a move",
                 server.host, server.port);
  return row;
}

// An address that is the server's own leads all entries to that server.
shmem::EndpointRow* AddressWatch::row_of(const KnownEndpoint& known, const ServerAddress& server) {
  shmem::EndpointRow* row = address_row(server);
  return row == nullptr || is_direct(row->endpoint()) ? row : find_row(server, known.entry);
}

std::string_view AddressWatch::query_for(const Backend& backend) {
  if (services_.runtime.config().address_check_period == 0 || !backend.key().replication.empty())
    return {};
  const KnownEndpoint& known = *backend.endpoint();
  if (known.by_health ? !known.forwarded : is_known_to_be_direct(backend.server)) return {};
  const bool lacks_timeline =
      backend.parameters.standby() == true ||
      (known.by_health && !known.server.in_recovery && known.server.timeline == 0);
  return sighting_query(std::max(known.limit.detail(now_ms()),
                                 lacks_timeline ? SightingDetail::RoleOnly : SightingDetail::Full));
}

// Also true if the address cannot be watched.
bool AddressWatch::is_known_to_be_direct(const ServerAddress& server) {
  const shmem::EndpointRow* row = address_row(server);
  return row == nullptr || is_direct(row->endpoint());
}

void AddressWatch::on_answer(Backend& backend, std::string_view query, const InternalResult& result,
                             const std::optional<auth::Secret>& secret) {
  KnownEndpoint& known = *backend.endpoint();
  const ServerEndpoint found = endpoint_in(result.rows, backend.server);
  if (found.server.id != 0) {
    backend.sighting = completed(found.server, known.server);
    if (!known.by_health) record(found, known, backend.server);
  } else if (!result.error || !is_transient(result.error->sqlstate)) {
    on_rejected(known, backend.server, query,
                result.error ? result.error->one_line() : "no valid row");
  }
  watch(backend, secret);
}

// A check then tries the simpler query.
void AddressWatch::on_rejected(KnownEndpoint& known, const ServerAddress& server,
                               std::string_view query, std::string_view cause) const {
  // Connections that were opened together all fail, which says nothing about the simpler query.
  const bool is_known = query == sighting_query(SightingDetail::Full) &&
                        known.limit.detail(now_ms()) != SightingDetail::Full;
  if (is_known || !known.limit.on_rejected(now_ms())) return;
  log::info("{}:{} has rejected an identity query, so {}: {}", server.host, server.port,
            consequence_of(known.limit.detail(now_ms())), cause);
}

void AddressWatch::watch(const Backend& backend, const std::optional<auth::Secret>& secret) {
  KnownEndpoint& known = *backend.endpoint();
  if (!needs_watch(known, backend.node(), backend.server)) return;
  const shmem::EndpointRow* row = row_of(known, backend.server);
  if (row == nullptr) return;
  adopt(*row, known);
  Watched& watched = watched_[&known];
  BackendKey login{backend.key().database, backend.key().user, {}, {}};
  login.on_nodes = backend.key().on_nodes;
  watched = {backend.node(), backend.server,     std::move(login),
             secret,         backend.endpoint(), watched.checking};
  timer_.arm(Milliseconds::zero());
}

bool AddressWatch::needs_watch(const KnownEndpoint& known, int node,
                               const ServerAddress& server) const {
  const bool is_on = services_.runtime.config().address_check_period > 0;
  const bool is_old_address = node != shmem::kDirectNode &&
                              services_.cluster.nodes().at(node).address.view() != server.address;
  return is_on && !known.by_health && !is_direct(known) && !is_old_address;
}

void AddressWatch::record(const ServerEndpoint& found, const KnownEndpoint& known,
                          const ServerAddress& address) {
  shmem::EndpointRow* shared = address_row(address);
  if (shared == nullptr) return;
  shared->record(found, known.purpose, now_ms());
  shmem::EndpointRow* row = row_of(known, address);
  if (row == nullptr || row == shared) return;
  const Sighting before = row->endpoint().server;
  row->record(found, known.purpose, now_ms());
  if (standing_of(before, row->endpoint(), known.purpose) == Standing::Current) return;
  const bool may_be_restart =
      before.in_recovery == found.server.in_recovery && !has_other_history(before, found.server);
  if (!may_be_restart)
    log::info("{}:{} now leads to another server, {}; the earlier one was {}", address.host,
              address.port, describe(found.server), describe(before));
  services_.runtime.wake_children();
}

void AddressWatch::on_wake() {
  const auto has_news = [this](const auto& entry) {
    const shmem::EndpointRow* row = row_of(*entry.first, entry.second.server);
    return row != nullptr && row->endpoint().server != entry.first->server;
  };
  if (std::ranges::any_of(watched_, has_news)) tick();
}

void AddressWatch::adopt(const shmem::EndpointRow& row, KnownEndpoint& known) {
  const ServerEndpoint latest = row.endpoint();
  const ServerEndpoint before = std::exchange(static_cast<ServerEndpoint&>(known), latest);
  if (latest == before) return;
  const bool is_replaced = !latest.balances && has_other_history(before.server, latest.server);
  news_ = std::max(news_, is_replaced ? News::Replaced : News::Changed);
}

// A connection whose query has failed is taken to have the endpoint's server. A promotion changes
// the role and the timeline of the connections that a server has.
void AddressWatch::refresh_sightings() const {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  const Sighting primary =
      nodes.has(nodes.primary) ? nodes.at(nodes.primary).endpoint.server : Sighting{};
  for_each_connection([&](Backend& backend) {
    if (backend.endpoint() == nullptr) return;
    const Sighting& server = backend.endpoint()->server;
    if (backend.sighting.id == 0 || backend.sighting.id == server.id) backend.sighting = server;
    if (primary.id != 0 && backend.sighting.id == primary.id) backend.sighting = primary;
  });
}

void AddressWatch::tick() {
  std::map<const KnownEndpoint*, std::set<ServerId>> connected;
  for_each_connection([&](const Backend& backend) {
    if (backend.alive()) connected[backend.endpoint().get()].insert(backend.sighting.id);
  });
  std::erase_if(watched_, [&](const auto& entry) {
    const Watched& watched = entry.second;
    return !connected.contains(entry.first) ||
           !needs_watch(*watched.known, watched.node, watched.server);
  });
  for (auto& [known, watched] : watched_) {
    shmem::EndpointRow* row = row_of(*known, watched.server);
    if (row == nullptr) continue;
    adopt(*row, *watched.known);
    if (known->forwarded && connected[known].contains(known->server.id)) row->note_in_use(now_ms());
  }
  check_due_entries();
  if (!watched_.empty()) timer_.arm(kAddressTick);
  const News news = std::exchange(news_, News::None);
  if (news == News::None) return;
  refresh_sightings();
  on_change_(news == News::Replaced);
}

// The entries of an address take turns in its check.
void AddressWatch::check_due_entries() {
  const std::int64_t period_ms = 1000 * services_.runtime.config().address_check_period;
  std::map<shmem::EndpointRow*, Watched*> next_of_address;
  for (auto& [known, watched] : watched_) {
    const bool may_check = !watched.checking &&
                           services_.runtime.loop().now() >= watched.retry_at &&
                           known->limit.detail(now_ms()) != SightingDetail::None;
    shmem::EndpointRow* shared = may_check ? address_row(watched.server) : nullptr;
    if (shared == nullptr || is_direct(*known)) continue;
    if (is_in_doubt(*known, shared->endpoint().server)) {
      shmem::EndpointRow* own = row_of(*known, watched.server);
      if (own != nullptr && own->claim_check(now_ms(), period_ms)) check(watched);
    } else if (Watched*& next = next_of_address[shared];
               next == nullptr || watched.checked_at < next->checked_at) {
      next = &watched;
    }
  }
  for (const auto& [shared, next] : next_of_address) {
    if (shared->claim_check(now_ms(), period_ms)) check(*next);
  }
}

void AddressWatch::check(Watched& watched) {
  watched.checked_at = services_.runtime.loop().now();
  const KnownEndpoint* key = watched.known.get();
  watched.checking = true;
  const std::string_view sql = sighting_query(watched.known->limit.detail(now_ms()));
  ServiceQuery query{watched.login, std::string(sql), {}, ledger::ServiceUse::Lookup};
  query.as_client = {.node = watched.node,
                     .secret =
                         services_.credentials.for_server(watched.login.target(), watched.secret),
                     .server = watched.server,
                     .one_query = true};
  query.still_needed = [this, key] { return watched_.contains(key); };
  services_.service_client.run(std::move(query), guard_,
                               [this, key, sql](const Result<QueryRows>& rows) {
                                 if (const auto found = watched_.find(key); found != watched_.end())
                                   on_checked(found->second, sql, rows);
                               });
}

void AddressWatch::on_checked(Watched& watched, std::string_view query,
                              const Result<QueryRows>& rows) {
  watched.checking = false;
  const ServerEndpoint found = rows ? endpoint_in(*rows, watched.server) : ServerEndpoint{};
  if (found.server.id != 0) {
    watched.retry_at = {};
    record(found, *watched.known, watched.server);
    return timer_.arm(Milliseconds::zero());
  }
  if (rows) return;
  const Error& error = rows.error();
  if (error.severity != Severity::Fatal) {
    if (!is_transient(error.sqlstate))
      on_rejected(*watched.known, watched.server, query, error.one_line());
    return;
  }
  if (watched.retry_at == Monotonic{})
    log::warning("cannot check which server {}:{} leads to: {}", watched.server.host,
                 watched.server.port, error.one_line());
  // Repeating a wrong password could lock the account. The next pooled login brings a new one.
  watched.retry_at =
      error.sqlstate.starts_with("28") ? Monotonic::max() : services_.runtime.loop().now();
}

} // namespace weir::child
