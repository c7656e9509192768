#include "common/etcd/etcd_client.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "common/base/log.h"

namespace weir::etcd {
namespace {

constexpr Milliseconds kReturn{10000};
constexpr Milliseconds kProbe{1000};
constexpr int kPatience = 3; // that part of a request's time the first endpoint has alone
constexpr std::size_t kLongestLine = 4U << 20U;

Milliseconds left_of(Monotonic until) {
  return std::max(std::chrono::ceil<Milliseconds>(until - monotonic_now()), Milliseconds{1});
}

std::string base64_quoted(std::string_view bytes) {
  return fmt::format("\"{}\"", base64_encode(bytes));
}

std::string range_fields(const KeyRange& range) {
  return range.to.empty() ? fmt::format(R"("key":{})", base64_quoted(range.from))
                          : fmt::format(R"("key":{},"range_end":{})", base64_quoted(range.from),
                                        base64_quoted(range.to));
}

std::string compare_text(const Compare& compare) {
  const bool created = compare.what == Compare::What::Created;
  return fmt::format(R"({{"key":{},"result":"EQUAL","target":"{}","{}":"{}"}})",
                     base64_quoted(compare.key), created ? "CREATE" : "MOD",
                     created ? "create_revision" : "mod_revision", compare.is);
}

std::string transaction_text(const Transaction& transaction) {
  std::vector<std::string> compares;
  std::vector<std::string> changes;
  for (const Compare& compare : transaction.compares) compares.push_back(compare_text(compare));
  for (const Put& put : transaction.puts) {
    changes.push_back(fmt::format(R"({{"request_put":{{"key":{},"value":{},"lease":"{}"}}}})",
                                  base64_quoted(put.key), base64_quoted(put.value), put.lease));
  }
  for (const KeyRange& range : transaction.deletes)
    changes.push_back(fmt::format(R"({{"request_delete_range":{{{}}}}})", range_fields(range)));
  return fmt::format(R"({{"compare":[{}],"success":[{}]}})", fmt::join(compares, ","),
                     fmt::join(changes, ","));
}

// For names and passwords, which are no base64.
std::string json_text(std::string_view text) {
  return boost::json::serialize(boost::json::string_view(text.data(), text.size()));
}

template <typename Answer> Answer basics(const EtcdResult<EtcdAnswer>& got) {
  Answer answer;
  answer.status = got ? KvStatus::Ok : got.error().status;
  if (got) answer.revision = got->revision;
  if (!got) answer.message = got.error().message;
  return answer;
}

LeaseAnswer lease_answer(const EtcdResult<EtcdAnswer>& got) {
  auto answer = basics<LeaseAnswer>(got);
  if (!got) return answer;
  answer.lease = got->lease;
  answer.ttl = std::chrono::seconds(std::min<std::int64_t>(got->ttl, 1'000'000));
  if (got->lease != 0 && got->ttl > 0) return answer;
  answer.status = got->lease != 0 ? KvStatus::LeaseGone : KvStatus::Unknown;
  answer.message = got->lease != 0 ? "the lease has expired" : "the response contains no lease";
  return answer;
}

} // namespace

// What a watch and the connection that serves it know of each other; either may be gone first.
struct EtcdClient::Stream {
  EtcdClient* client = nullptr; // null: it is over
  HttpClient::Id call = 0;
  std::size_t endpoint = 0;
  std::string buffer;
  bool draining = false;
  Callback<WatchNews> news;
  Timer limit;

  void close() {
    if (client == nullptr) return;
    std::exchange(client, nullptr)->http_.cancel(call);
    limit.release();
  }
  void end(KvStatus status, std::string message) {
    if (client == nullptr) return;
    close();
    std::exchange(news, nullptr)(WatchNews{{status, 0, std::move(message)}, {}});
  }
  void drain();
  void take(const EtcdAnswer& answer);
};

class EtcdClient::EtcdWatch final : public Watch {
public:
  explicit EtcdWatch(std::shared_ptr<Stream> stream) : stream_(std::move(stream)) {}
  ~EtcdWatch() override { stream_->close(); }

private:
  std::shared_ptr<Stream> stream_;
};

Result<std::unique_ptr<EtcdClient>> EtcdClient::make(EventLoop& loop, EtcdClientSettings settings) {
  if (settings.endpoints.empty()) return invalid_setting("no etcd endpoint is configured");
  std::unique_ptr<EtcdClient> client(new EtcdClient(loop, std::move(settings)));
  if (std::ranges::none_of(client->settings_.endpoints, &Endpoint::tls)) return client;
  auto context = client_context(client->settings_.credentials);
  if (!context) return fail(std::move(context).error());
  client->http_.use_tls(*std::move(context), client->settings_.check_names);
  return client;
}

EtcdClient::~EtcdClient() {
  for (const auto& each : streams_) {
    if (const auto stream = each.lock()) stream->close();
  }
}

// --- requests

void EtcdClient::get(KeyRange range, Milliseconds within, Callback<RangeAnswer> answer) {
  ask_twice("/v3/kv/range", fmt::format("{{{}}}", range_fields(range)), within, false,
            [answer = std::move(answer)](const EtcdResult<EtcdAnswer>& got) {
              auto told = basics<RangeAnswer>(got);
              if (got) told.found = got->keys;
              answer(told);
            });
}

void EtcdClient::ask_if_full(Milliseconds within, std::function<void(bool)> told) {
  ask("/v3/maintenance/status", "{}", within,
      [told = std::move(told)](const EtcdResult<EtcdAnswer>& got) {
        if (got) told(got->is_full);
      });
}

void EtcdClient::commit(Transaction transaction, Milliseconds within, Callback<KvAnswer> answer) {
  ask("/v3/kv/txn", transaction_text(transaction), within,
      [answer = std::move(answer)](const EtcdResult<EtcdAnswer>& got) {
        auto told = basics<KvAnswer>(got);
        if (got && !got->succeeded) told.status = KvStatus::CompareFailed;
        answer(told);
      });
}

void EtcdClient::grant(Milliseconds ttl, Milliseconds within, Callback<LeaseAnswer> answer) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(ttl).count();
  ask("/v3/lease/grant", fmt::format(R"({{"TTL":"{}"}})", seconds), within,
      [answer = std::move(answer)](const EtcdResult<EtcdAnswer>& got) {
        answer(lease_answer(got));
      });
}

void EtcdClient::keep_alive(LeaseId lease, Milliseconds within, Callback<LeaseAnswer> answer) {
  ask_twice("/v3/lease/keepalive", fmt::format(R"({{"ID":"{}"}})", lease), within, true,
            [answer = std::move(answer)](const EtcdResult<EtcdAnswer>& got) {
              answer(lease_answer(got));
            });
}

void EtcdClient::revoke(LeaseId lease, Milliseconds within, Callback<KvAnswer> answer) {
  ask("/v3/lease/revoke", fmt::format(R"({{"ID":"{}"}})", lease), within,
      [answer = std::move(answer)](const EtcdResult<EtcdAnswer>& got) {
        answer(basics<KvAnswer>(got));
      });
}

void EtcdClient::ask(std::string path, std::string body, Milliseconds within, Take take) {
  send({std::move(path), std::move(body), false, monotonic_now() + within, current_, 0, false,
        std::move(take)});
}

void EtcdClient::ask_twice(std::string path, std::string body, Milliseconds within, bool streamed,
                           Take take) {
  const std::uint64_t id = ++last_race_;
  Request first{
      std::move(path), std::move(body),
      streamed,        monotonic_now() + within,
      current_,        0,
      false,           [this, id](const EtcdResult<EtcdAnswer>& answer) { raced(id, answer); }};
  Race& race = races_[id];
  race.take = std::move(take);
  race.second = first;
  race.second.endpoint = (current_ + 1) % settings_.endpoints.size();
  race.start.set(loop_, [this, &race] {
    ++race.open;
    send(std::move(race.second));
  });
  if (settings_.endpoints.size() > 1) race.start.arm(within / kPatience);
  send(std::move(first));
}

void EtcdClient::raced(std::uint64_t id, const EtcdResult<EtcdAnswer>& answer) {
  const auto found = races_.find(id);
  if (found == races_.end()) return; // the other was first
  Race& race = found->second;
  --race.open;
  const bool useful = answer || answer.error().status != KvStatus::Unknown;
  if (!useful && race.start.armed()) return race.start.arm(Milliseconds{0});
  if (!useful && race.open > 0) return;
  const Take take = std::move(race.take);
  races_.erase(found);
  take(answer);
}

void EtcdClient::send(Request request) {
  if (!settings_.user.empty() && token_.empty() && !request.logged_in)
    return log_in(std::move(request));
  HttpRequest http{request.path, request.body, token_, left_of(request.until)};
  const Endpoint& endpoint = settings_.endpoints[request.endpoint];
  http_.call(endpoint, std::move(http),
             [this, request = std::move(request)](const HttpAnswer& answer) mutable {
               answered(std::move(request), answer);
             });
}

void EtcdClient::answered(Request request, const HttpAnswer& answer) {
  const auto where = [&] { return settings_.endpoints[request.endpoint].url(); };
  if (answer.end != HttpAnswer::End::Answered) {
    leave(request.endpoint);
    if (answer.end == HttpAnswer::End::NotSent &&
        ++request.tries < static_cast<int>(settings_.endpoints.size())) {
      request.endpoint = (request.endpoint + 1) % settings_.endpoints.size();
      return send(std::move(request));
    }
    return request.take(std::unexpected(
        EtcdError{KvStatus::Unknown, fmt::format("{} {}", where(), answer.problem)}));
  }
  auto told = request.streamed ? read_streamed(answer.status, answer.body)
                               : read_answer(answer.status, answer.body);
  if (!told && told.error().login && !settings_.user.empty() && !request.logged_in) {
    token_.clear(); // nothing was done
    return log_in(std::move(request));
  }
  check_cluster(told);
  if (!told &&
      (told.error().status == KvStatus::Unknown || told.error().status == KvStatus::OtherCluster))
    leave(request.endpoint);
  if (!told) told.error().message = fmt::format("{}: {}", where(), told.error().message);
  request.take(told);
}

void EtcdClient::log_in(Request request) {
  request.logged_in = true;
  HttpRequest http{"/v3/auth/authenticate",
                   fmt::format(R"({{"name":{},"password":{}}})", json_text(settings_.user),
                               json_text(settings_.password))};
  http.limit = left_of(request.until);
  const Endpoint& endpoint = settings_.endpoints[request.endpoint];
  http_.call(endpoint, std::move(http),
             [this, request = std::move(request)](const HttpAnswer& answer) mutable {
               if (answer.end != HttpAnswer::End::Answered) {
                 request.logged_in = false;
                 return answered(std::move(request), answer);
               }
               const auto told = read_answer(answer.status, answer.body);
               const bool unneeded =
                   !told && told.error().message.find("not enabled") != std::string::npos;
               if (!told && !unneeded) return request.take(told);
               token_ = told ? told->token : "";
               send(std::move(request));
             });
}

void EtcdClient::check_cluster(EtcdResult<EtcdAnswer>& answer) {
  if (!answer || answer->cluster == 0 || settings_.any_cluster) return;
  if (cluster_ == 0) cluster_ = answer->cluster;
  if (answer->cluster == cluster_) return;
  answer = std::unexpected(EtcdError{
      KvStatus::OtherCluster,
      fmt::format(
          "the etcd cluster ID changed to {:x} from {:x}; if this is intended, restart pgweir",
          answer->cluster, cluster_)});
}

// --- endpoints

// Watches there may be as dead as the rest, and silent: they are over, and begun anew elsewhere.
void EtcdClient::leave(std::size_t endpoint) {
  http_.forget(settings_.endpoints[endpoint]);
  if (endpoint != current_) return;
  current_ = (current_ + 1) % settings_.endpoints.size();
  if (current_ != 0 && !return_.armed()) return_.arm(kReturn);
  loop_.defer([streams = streams_, endpoint] {
    for (const auto& each : streams) {
      const auto stream = each.lock();
      if (stream != nullptr && stream->endpoint == endpoint)
        stream->end(KvStatus::Unknown, "the etcd endpoint is not responding");
    }
  });
}

void EtcdClient::prefer_first() {
  if (current_ == 0) return;
  HttpRequest request{"/v3/maintenance/status", "{}", token_, kProbe};
  http_.call(settings_.endpoints.front(), std::move(request), [this](const HttpAnswer& answer) {
    const auto told = read_answer(answer.status, answer.body);
    if (told && told->leader != 0 && (cluster_ == 0 || told->cluster == cluster_)) current_ = 0;
    if (current_ != 0) return_.arm(kReturn);
  });
}

// --- watches

std::unique_ptr<Watch> EtcdClient::watch(KeyRange range, Revision from, Milliseconds within,
                                         Callback<WatchNews> news) {
  std::erase_if(streams_, [](const std::weak_ptr<Stream>& stream) { return stream.expired(); });
  auto stream = std::make_shared<Stream>();
  stream->client = this;
  stream->news = std::move(news);
  stream->limit.set(loop_, [it = stream.get()] {
    it->end(KvStatus::Unknown, "etcd did not confirm the watch in time");
  });
  stream->limit.arm(within);
  streams_.push_back(stream);
  HttpRequest request{"/v3/watch",
                      fmt::format(R"({{"create_request":{{{},"start_revision":"{}"}}}})",
                                  range_fields(range), from),
                      token_, Milliseconds::zero()};
  request.on_piece = [this, weak = std::weak_ptr(stream)](std::string_view piece) {
    const auto it = weak.lock();
    if (it == nullptr || it->client == nullptr) return;
    it->buffer += piece;
    if (std::exchange(it->draining, true)) return;
    loop_.defer([weak] {
      if (const auto still = weak.lock()) still->drain();
    });
  };
  stream->endpoint = current_;
  stream->call = http_.call(settings_.endpoints[current_], std::move(request),
                            [weak = std::weak_ptr(stream)](const HttpAnswer& answer) {
                              const auto it = weak.lock();
                              if (it == nullptr) return;
                              it->drain(); // its last words
                              it->end(KvStatus::Unknown, answer.end == HttpAnswer::End::Answered
                                                             ? "the watch stream ended"
                                                             : answer.problem);
                            });
  return std::make_unique<EtcdWatch>(std::move(stream));
}

// A callback may end the watch, and with it this stream but for whoever holds it meanwhile: the
// caller.
void EtcdClient::Stream::drain() {
  draining = false;
  std::size_t begin = 0;
  while (client != nullptr) {
    const std::size_t newline = buffer.find('\n', begin);
    if (newline == std::string::npos) break;
    const std::string line = buffer.substr(begin, newline - begin);
    begin = newline + 1;
    auto answer = read_streamed(200, line);
    client->check_cluster(answer);
    if (!answer) return end(answer.error().status, answer.error().message);
    take(*answer);
  }
  buffer.erase(0, begin);
  if (buffer.size() > kLongestLine) end(KvStatus::Unknown, "a watch event is too long");
}

void EtcdClient::Stream::take(const EtcdAnswer& answer) {
  limit.disarm();
  if (answer.cancelled)
    return end(answer.compacted > 0 ? KvStatus::Compacted : KvStatus::Unknown,
               answer.compacted > 0 ? "the requested revision has been compacted"
                                    : "etcd canceled the watch");
  const auto tell = news; // it may be gone before the call returns
  tell(WatchNews{{KvStatus::Ok, answer.revision, {}}, answer.changes});
}

} // namespace weir::etcd
