// Finds out which server each lasting connection to a forwarded address has reached, so that it can
// be closed when the address has moved on (common/base/endpoint.h).
//
// Where no health check can log in, as for a `host=` entry, this also takes its place: while there
// are such connections to a forwarded address, one of the children opens a new connection every
// address_check_period, with the login of a recent client. An address that is the server's own
// costs one query on the first connection, and nothing afterwards.
//
// Entries that share a forwarded address may reach different servers, so each has its own row in
// the EndpointTable, and only that row decides about its connections. The address has a row too,
// with the latest finding of any entry. While they agree with it, one check stands for all.
#pragma once

#include <map>

#include "child/backend/service_client.h"
#include "common/shmem/endpoint_table.h"

namespace weir::child {

// Why a new connection is not used: its server is not the one that its address is known for.
Error other_server_error(const Backend& backend);

class AddressWatch {
public:
  // `on_change` is called from the loop when the standing of some connections may have changed.
  // `replaced`: a writable server has taken the place of one with another history.
  AddressWatch(const BackendServices& services, std::function<void(bool replaced)> on_change);

  // What a new connection must run; empty if nothing. It extends kIdentityQuery, and stays valid.
  std::string_view query_for(const Backend& backend);
  // Takes the result of that query, and sets the connection's `sighting`.
  void on_answer(Backend& backend, std::string_view query, const InternalResult& result,
                 const std::optional<auth::Secret>& secret);
  // Keeps the endpoint of a pooled connection up to date, also of one from another child.
  void watch(const Backend& backend, const std::optional<auth::Secret>& secret);
  // The rules apply to this connection outside the pools too, until `alive` expires.
  void add_unpooled(Backend& backend, std::weak_ptr<void> alive);
  // Another child may have found a change.
  void on_wake();
  // Call it when the node table has changed.
  void refresh_sightings() const;

private:
  struct Watched {
    int node = -1;
    ServerAddress server;
    BackendKey login;
    std::optional<auth::Secret> secret;
    std::shared_ptr<KnownEndpoint> known;
    bool checking = false;
    Monotonic retry_at{}; // after a failed check
    Monotonic checked_at{};
  };

  struct Unpooled {
    Backend* backend;
    std::weak_ptr<void> alive;
  };

  template <typename Visit> void for_each_connection(Visit visit) const;
  shmem::EndpointRow* find_row(const ServerAddress& server, std::uint64_t entry);
  shmem::EndpointRow* address_row(const ServerAddress& server) { return find_row(server, 0); }
  shmem::EndpointRow* row_of(const KnownEndpoint& known, const ServerAddress& server);
  bool is_known_to_be_direct(const ServerAddress& server);
  void on_rejected(KnownEndpoint& known, const ServerAddress& server, std::string_view query,
                   std::string_view cause) const;
  bool needs_watch(const KnownEndpoint& known, int node, const ServerAddress& server) const;
  void record(const ServerEndpoint& found, const KnownEndpoint& known,
              const ServerAddress& address);
  void adopt(const shmem::EndpointRow& row, KnownEndpoint& known);
  void tick();
  void check_due_entries();
  void check(Watched& watched);
  void on_checked(Watched& watched, std::string_view query, const Result<QueryRows>& rows);
  std::int64_t now_ms() const { return monotonic_milliseconds(services_.runtime.loop().now()); }

  const BackendServices& services_;
  std::function<void(bool)> on_change_;
  std::map<const KnownEndpoint*, Watched> watched_;
  std::vector<Unpooled> unpooled_;
  enum class News : std::uint8_t { None, Changed, Replaced };
  News news_ = News::None; // for on_change_
  bool warned_of_full_table_ = false;
  Timer timer_{services_.runtime.loop(), [this] { tick(); }};
  CallbackGuard guard_;
};

} // namespace weir::child
