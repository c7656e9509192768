// The store of the watchdog over etcd's v3 JSON API.
//
// One endpoint serves at a time. A request that has not reached it goes to the next one. One whose
// fate is not known is answered so, and the next request goes elsewhere. What does no harm twice, a
// question or the prolonging of a lease, is asked of the next one as well if the first takes long:
// that a member dies must not cost a leader its lease.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/etcd/etcd_answers.h"
#include "common/etcd/http_client.h"
#include "common/etcd/kv.h"
#include "common/etcd/trust.h"

namespace weir::etcd {

struct EtcdClientSettings {
  std::vector<Endpoint> endpoints; // the preferred one first
  Credentials credentials{};       // for TLS; without a certificate none is shown
  bool check_names = false;        // certificates must be those of the endpoints' hosts
  std::string user{};              // of etcd; empty: it asks for none
  std::string password{};
  // of the members that pgweirs run only one cluster can work, and it may be a new one
  bool any_cluster = false;
};

class EtcdClient final : public Kv {
public:
  // Fails if the certificates cannot be used, or there is no endpoint.
  static Result<std::unique_ptr<EtcdClient>> make(EventLoop& loop, EtcdClientSettings settings);
  ~EtcdClient() override;

  void get(KeyRange range, Milliseconds within, Callback<RangeAnswer> answer) override;
  void commit(Transaction transaction, Milliseconds within, Callback<KvAnswer> answer) override;
  void grant(Milliseconds ttl, Milliseconds within, Callback<LeaseAnswer> answer) override;
  void keep_alive(LeaseId lease, Milliseconds within, Callback<LeaseAnswer> answer) override;
  void revoke(LeaseId lease, Milliseconds within, Callback<KvAnswer> answer) override;
  [[nodiscard]] std::unique_ptr<Watch> watch(KeyRange range, Revision from, Milliseconds within,
                                             Callback<WatchNews> news) override;

  // Whether etcd has raised its NOSPACE alarm, and so refuses writes. Without an answer, `told` is
  // not called.
  void ask_if_full(Milliseconds within, std::function<void(bool)> told);

  // New addresses of the same members, in the same order.
  void move_endpoints(std::vector<Endpoint> endpoints) {
    WEIR_CHECK(endpoints.size() == settings_.endpoints.size());
    settings_.endpoints = std::move(endpoints);
  }
  const Endpoint& endpoint() const { return settings_.endpoints[current_]; }

private:
  using Take = std::function<void(const EtcdResult<EtcdAnswer>&)>;
  struct Request {
    std::string path;
    std::string body;
    bool streamed = false; // the answer comes as a stream of one line
    Monotonic until{};
    std::size_t endpoint = 0;
    int tries = 0;
    bool logged_in = false; // for this request already
    Take take{};
  };
  // A request that may be made twice: the first useful answer counts.
  struct Race {
    Take take;
    Request second;
    int open = 1;
    Timer start;
  };
  struct Stream;
  class EtcdWatch;

  EtcdClient(EventLoop& loop, EtcdClientSettings settings)
      : loop_(loop), settings_(std::move(settings)), http_(loop) {}
  void ask(std::string path, std::string body, Milliseconds within, Take take);
  void ask_twice(std::string path, std::string body, Milliseconds within, bool streamed, Take take);
  void raced(std::uint64_t race, const EtcdResult<EtcdAnswer>& answer);
  void send(Request request);
  void answered(Request request, const HttpAnswer& answer);
  void log_in(Request request);
  void leave(std::size_t endpoint);
  void prefer_first();
  void check_cluster(EtcdResult<EtcdAnswer>& answer);

  EventLoop& loop_;
  EtcdClientSettings settings_;
  HttpClient http_;
  std::size_t current_ = 0;
  std::string token_;
  std::uint64_t cluster_ = 0;                       // of the first answer
  Timer return_{loop_, [this] { prefer_first(); }}; // to the preferred endpoint
  std::vector<std::weak_ptr<Stream>> streams_;
  std::map<std::uint64_t, Race> races_;
  std::uint64_t last_race_ = 0;
};

} // namespace weir::etcd
