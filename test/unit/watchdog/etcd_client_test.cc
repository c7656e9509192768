// What the store's client makes of an etcd that answers well, badly, late, in pieces, twice or not
// at all.
#include "common/etcd/etcd_client.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>

#include "common/base/io/event.h"
#include "test/unit/watchdog/scripted_etcd.h"

namespace weir::etcd {
namespace {

using std::chrono::seconds;
constexpr Milliseconds kLong = seconds(30);
constexpr Milliseconds kShort{50};

const std::string kHeader = R"("header":{"cluster_id":"7","revision":"12"})";

class EtcdClientTest : public testing::Test {
protected:
  EtcdClientTest() { connect({first_.endpoint(), second_.endpoint()}); }

  void connect(std::vector<Endpoint> endpoints, std::string user = {}) {
    EtcdClientSettings settings;
    settings.endpoints = std::move(endpoints);
    settings.user = std::move(user);
    settings.password = "a \"pass\"\\word";
    auto made = EtcdClient::make(loop_, settings);
    ASSERT_TRUE(made);
    client_ = *std::move(made);
  }
  void until(const std::function<bool()>& condition) {
    const Monotonic end = monotonic_now() + kLong;
    Timer poll;
    poll.set(loop_, [&] { poll.arm(Milliseconds(5)); });
    poll.arm(Milliseconds(0));
    while (!condition()) {
      ASSERT_LT(monotonic_now(), end) << "waited in vain";
      loop_.turn();
    }
  }
  RangeAnswer get(KeyRange range = {"a", ""}, Milliseconds within = kLong) {
    std::optional<RangeAnswer> got;
    client_->get(std::move(range), within, [&](const RangeAnswer& answer) { got = answer; });
    EXPECT_FALSE(got) << "answered before the call has returned";
    until([&] { return got.has_value(); });
    return got.value_or(RangeAnswer{});
  }
  KvAnswer commit(Transaction transaction, Milliseconds within = kLong) {
    std::optional<KvAnswer> got;
    client_->commit(std::move(transaction), within, [&](const KvAnswer& answer) { got = answer; });
    until([&] { return got.has_value(); });
    return got.value_or(KvAnswer{});
  }

  EventLoop loop_;
  ScriptedEtcd first_{loop_};
  ScriptedEtcd second_{loop_};
  std::unique_ptr<EtcdClient> client_;
};

TEST_F(EtcdClientTest, TheFirstRequestWaitsForTheResolver) {
  Endpoint named = first_.endpoint();
  named.host = "127.1"; // only getaddrinfo() understands it, and needs no name server
  connect({named});
  first_.will_say(http("{" + kHeader + "}"));
  EXPECT_EQ(get().status, KvStatus::Ok);
}

TEST_F(EtcdClientTest, ReadsKeys) {
  first_.will_say(http(
      "{" + kHeader +
      R"(,"kvs":[{"key":"YQ==","create_revision":"3","mod_revision":"9","version":"2","value":"AP8=","lease":"77"}],"count":"1"})"));
  const RangeAnswer answer = get({"a", "b"});
  EXPECT_EQ(answer.status, KvStatus::Ok) << answer.message;
  EXPECT_EQ(answer.revision, 12);
  EXPECT_EQ(answer.found, (std::vector<KeyValue>{{"a", std::string("\0\xff", 2), 3, 9, 77}}));
  ASSERT_EQ(first_.requests().size(), 1U);
  EXPECT_TRUE(first_.requests()[0].starts_with("POST /v3/kv/range HTTP/1.1\r\n"));
  EXPECT_TRUE(first_.requests()[0].ends_with(R"({"key":"YQ==","range_end":"Yg=="})"));
}

TEST_F(EtcdClientTest, WritesWhatWasAskedAndTellsWhetherItHeld) {
  first_.will_say(http("{" + kHeader + R"(,"succeeded":true,"responses":[{"response_put":{}}]})"));
  first_.will_say(http("{" + kHeader + "}"));
  const Transaction transaction{
      {{"a", Compare::What::Created, 0}, {"b", Compare::What::Modified, 5}},
      {{"a", "1", 9}},
      {{"c", "d"}}};
  EXPECT_EQ(commit(transaction).status, KvStatus::Ok);
  EXPECT_EQ(commit(transaction).status, KvStatus::CompareFailed);
  EXPECT_TRUE(first_.requests()[0].ends_with(
      R"({"compare":[{"key":"YQ==","result":"EQUAL","target":"CREATE","create_revision":"0"},{"key":"Yg==","result":"EQUAL","target":"MOD","mod_revision":"5"}],)"
      R"("success":[{"request_put":{"key":"YQ==","value":"MQ==","lease":"9"}},{"request_delete_range":{"key":"Yw==","range_end":"ZA=="}}]})"));
  EXPECT_EQ(first_.accepted(), 1U) << "a connection is used again";
}

TEST_F(EtcdClientTest, KeepsLeases) {
  first_.will_say(http("{" + kHeader + R"(,"ID":"77","TTL":"3"})"));
  first_.will_say(http("{\"result\":{" + kHeader + R"(,"ID":"77","TTL":"3"}})" + "\n"));
  first_.will_say(http("{\"result\":{" + kHeader + R"(,"ID":"77"}})" + "\n"));
  std::vector<LeaseAnswer> got;
  const auto take = [&](const LeaseAnswer& answer) { got.push_back(answer); };
  client_->grant(Milliseconds(2100), kLong, take);
  until([&] { return got.size() == 1; });
  client_->keep_alive(77, kLong, take);
  until([&] { return got.size() == 2; });
  client_->keep_alive(77, kLong, take);
  until([&] { return got.size() == 3; });
  EXPECT_TRUE(first_.requests()[0].ends_with(R"({"TTL":"3"})"));
  EXPECT_TRUE(got[0].ok() && got[0].lease == 77 && got[0].ttl == seconds(3)) << got[0].message;
  EXPECT_TRUE(got[1].ok() && got[1].ttl == seconds(3)) << got[1].message;
  EXPECT_EQ(got[2].status, KvStatus::LeaseGone);
}

struct Bad {
  std::string says;
  bool closes;
  KvStatus means;
};

TEST_F(EtcdClientTest, WhatCannotBeUnderstoodMayHaveBeenDone) {
  const std::string good = http("{" + kHeader + "}");
  const std::vector<Bad> all{
      {"", true, KvStatus::Unknown},
      {good.substr(0, good.size() - 3), true, KvStatus::Unknown},
      {good.substr(0, 20), true, KvStatus::Unknown},
      {"\x16\x03\x01 no HTTP at all\r\n\r\n", true, KvStatus::Unknown},
      {http("{\"header\":"), false, KvStatus::Unknown},
      {http("[]"), false, KvStatus::Unknown},
      {http(R"({"kvs":7})"), false, KvStatus::Unknown},
      {http(R"({"kvs":[{"key":"not base64"}]})"), false, KvStatus::Unknown},
      {http(R"({"kvs":[{"key":"YQ==","mod_revision":"99999999999999999999"}]})"), false,
       KvStatus::Unknown},
      {http(R"({"kvs":[{"key":"YQ==","mod_revision":"-1"}]})"), false, KvStatus::Unknown},
      {http(std::string(100'000, '[')), false, KvStatus::Unknown},
      {"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n{", false, KvStatus::Unknown},
      {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffff\r\n{", false,
       KvStatus::Unknown},
      {"HTTP/1.1 200 OK\r\nX: " + std::string(100'000, 'x') + "\r\n\r\n{}", false,
       KvStatus::Unknown},
      {http(
           R"({"error":"etcdserver: request timed out","message":"etcdserver: request timed out","code":14})",
           503),
       false, KvStatus::Unknown},
      {http(R"({"error":"etcdserver: no leader"})", 503), false, KvStatus::Unknown},
      {http("", 500), false, KvStatus::Unknown},
      {http("Not Found\n", 404), false, KvStatus::Refused},
      {http(R"({"error":"etcdserver: mvcc: database space exceeded","code":8})", 429), false,
       KvStatus::Refused},
      {http(R"({"error":"etcdserver: requested lease not found","code":5})", 404), false,
       KvStatus::LeaseGone},
      {http(R"({"error":"etcdserver: permission denied","code":7})", 403), false,
       KvStatus::Unauthorised},
      {http(R"({"code":14,"message":"etcdserver: no leader"})", 503), false, KvStatus::Unknown},
      {http(R"({"code":8,"message":"etcdserver: mvcc: database space exceeded"})", 429), false,
       KvStatus::Refused},
      {http(R"({"code":5,"message":"etcdserver: requested lease not found"})", 404), false,
       KvStatus::LeaseGone},
      {http(R"({"code":5,"message":"Not Found"})", 404), false, KvStatus::Refused},
      {http(R"({"code":7,"message":"etcdserver: permission denied"})", 403), false,
       KvStatus::Unauthorised},
      {http(R"({"code":14})"), false, KvStatus::Unknown},
      {http(R"({"code":[],"message":7})"), false, KvStatus::Unknown},
  };
  for (const Bad& bad : all) {
    ScriptedEtcd server(loop_);
    server.will_say(bad.says, bad.closes);
    connect({server.endpoint()});
    const RangeAnswer answer = get();
    EXPECT_EQ(answer.status, bad.means) << bad.says.substr(0, 100) << "\n" << answer.message;
    EXPECT_FALSE(answer.message.empty());
    EXPECT_LT(answer.message.size(), 500U);
    EXPECT_EQ(server.requests().size(), 1U) << "asked again";
  }
}

TEST_F(EtcdClientTest, PiecesMakeTheSameAnswer) {
  const std::string body = "{" + kHeader + R"(,"kvs":[{"key":"YQ==","value":"Yg=="}]})";
  first_.will_say("");
  std::optional<RangeAnswer> got;
  client_->get({"a", ""}, kLong, [&](const RangeAnswer& answer) { got = answer; });
  until([&] { return first_.requests().size() == 1; });
  for (const char c : "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" +
                          chunk(body.substr(0, 30)) + chunk(body.substr(30)) + "0\r\n\r\n") {
    EXPECT_FALSE(got);
    first_.say(std::string(1, c));
    loop_.turn();
  }
  until([&] { return got.has_value(); });
  EXPECT_TRUE(got->ok()) << got->message;
  EXPECT_EQ(got->found.size(), 1U);
}

TEST_F(EtcdClientTest, SilenceEndsInTimeAndTheNextRequestGoesElsewhere) {
  const Monotonic begin = monotonic_now();
  EXPECT_EQ(commit({}, kShort).status, KvStatus::Unknown);
  EXPECT_GE(monotonic_now() - begin, kShort - Milliseconds(5));
  second_.will_say(http("{" + kHeader + "}"));
  EXPECT_EQ(commit({}).status, KvStatus::CompareFailed);
  EXPECT_LE(first_.requests().size(), 1U) << "a write is not made twice";
  EXPECT_EQ(second_.requests().size(), 1U);
}

TEST_F(EtcdClientTest, AQuestionIsAskedElsewhereWhenTheFirstTakesLong) {
  second_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get({"a", ""}, seconds(6)).ok());
  EXPECT_EQ(first_.requests().size(), 1U);
  first_.will_say(http(R"({"error":"etcdserver: no leader"})", 503));
  second_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get().ok()) << "one that is of no use is not waited out";
  EXPECT_EQ(get({"a", ""}, kShort).status, KvStatus::Unknown);
}

TEST_F(EtcdClientTest, WhatWasNotSentGoesToTheNextEndpointAtOnce) {
  first_.refuse();
  second_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get().ok());
  second_.refuse();
  connect({first_.endpoint(), second_.endpoint()});
  EXPECT_EQ(get().status, KvStatus::Unknown);
}

TEST_F(EtcdClientTest, AnotherClusterCountsForNothing) {
  first_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get().ok());
  first_.will_say(http(R"({"header":{"cluster_id":"8","revision":"500"}})"));
  EXPECT_EQ(get().status, KvStatus::OtherCluster);
}

TEST_F(EtcdClientTest, LogsInAndDoesSoAgain) {
  connect({first_.endpoint()}, "weir");
  first_.will_say(http(R"({"token":"one"})"));
  first_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get().ok());
  EXPECT_TRUE(first_.requests()[0].ends_with(R"({"name":"weir","password":"a \"pass\"\\word"})"));
  EXPECT_NE(first_.requests()[1].find("\r\nAuthorization: one\r\n"), std::string::npos);
  first_.will_say(http(R"({"error":"etcdserver: invalid auth token","code":16})", 401));
  first_.will_say(http(R"({"token":"two"})"));
  first_.will_say(http("{" + kHeader + "}"));
  EXPECT_TRUE(get().ok());
  EXPECT_NE(first_.requests()[4].find("\r\nAuthorization: two\r\n"), std::string::npos);
  first_.will_say(http(R"({"error":"etcdserver: invalid auth token","code":16})", 401));
  first_.will_say(
      http(R"({"error":"etcdserver: authentication failed, invalid user ID or password","code":3})",
           400));
  EXPECT_EQ(get().status, KvStatus::Unauthorised);
}

// etcd 3.6, and Debian's 3.5.16, send no field "error".
TEST_F(EtcdClientTest, LogsInAgainAfterEachFormOfAnExpiredToken) {
  for (const std::string error :
       {R"({"code":16,"message":"etcdserver: invalid auth token"})",
        R"({"code":16, "message":"token is expired", "details":[]})",
        R"({"code":3,"message":"etcdserver: revision of auth store is old"})",
        R"({"error":{"code":16,"message":"token is expired"}})",
        R"({"error":{"grpc_code":16,"http_code":401,"message":"token is expired"}})"}) {
    ScriptedEtcd server(loop_);
    connect({server.endpoint()}, "weir");
    for (const std::string& reply :
         {http(R"({"token":"one"})"), http("{" + kHeader + "}"), http(error, 401),
          http(R"({"token":"two"})"), http("{" + kHeader + "}"), http(error + "\n"),
          http(R"({"token":"three"})"),
          http("{\"result\":{" + kHeader + R"(,"ID":"77","TTL":"3"}})")}) {
      server.will_say(reply);
    }
    ASSERT_TRUE(get().ok());
    ASSERT_TRUE(get().ok()) << error;
    std::optional<LeaseAnswer> kept;
    client_->keep_alive(77, kLong, [&](const LeaseAnswer& answer) { kept = answer; });
    until([&] { return kept.has_value(); });
    EXPECT_TRUE(kept->ok()) << error;
    EXPECT_NE(server.requests().back().find("\r\nAuthorization: three\r\n"), std::string::npos);
  }
}

class WatchTest : public EtcdClientTest {
protected:
  void watch(Milliseconds within = kLong) {
    watch_ = client_->watch({"a", "b"}, 13, within, [this](const WatchNews& news) {
      news_.push_back(news);
      if (stop_) watch_.reset();
    });
  }
  static std::string line(const std::string& fields) {
    return "{\"result\":{" + kHeader + fields + "}}\n";
  }
  const std::string begin_ = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  std::unique_ptr<Watch> watch_;
  std::vector<WatchNews> news_;
  bool stop_ = false;
};

TEST_F(WatchTest, TellsOfChangesInOrder) {
  const std::string events = line(
      R"(,"events":[{"kv":{"key":"YQ==","create_revision":"13","mod_revision":"13","value":"MQ=="}},{"type":"DELETE","kv":{"key":"YQ==","mod_revision":"14"}}])");
  first_.will_say(begin_ + chunk(line(R"(,"created":true)")) + chunk(events.substr(0, 50)));
  watch();
  until([&] { return news_.size() == 1; });
  EXPECT_TRUE(news_[0].ok() && news_[0].changes.empty());
  EXPECT_TRUE(first_.requests()[0].ends_with(
      R"({"create_request":{"key":"YQ==","range_end":"Yg==","start_revision":"13"}})"));
  first_.say(chunk(events.substr(50) + events));
  until([&] { return news_.size() == 3; });
  ASSERT_EQ(news_[1].changes.size(), 2U);
  EXPECT_EQ(news_[1].changes[0], (KeyValue{"a", "1", 13, 13, 0}));
  EXPECT_EQ(news_[1].changes[1], (KeyValue{"a", "", 0, 14, 0}));
}

TEST_F(WatchTest, EndsOnceAndSaysWhy) {
  struct Case {
    std::string says;
    bool closes;
    KvStatus means;
  };
  for (
      const Case& it : std::vector<Case>{
          {chunk(line(R"(,"canceled":true,"compact_revision":"40")")), false, KvStatus::Compacted},
          {chunk(line(R"(,"created":true)") + line(R"(,"canceled":true)") + line("")), false,
           KvStatus::Unknown},
          {chunk("nonsense\n"), false, KvStatus::Unknown},
          {chunk(
               R"({"error":{"grpc_code":16,"http_code":401,"message":"etcdserver: permission denied"}})"
               "\n"),
           false, KvStatus::Unauthorised},
          {chunk(R"({"code":16,"message":"etcdserver: invalid auth token"})"
                 "\n"),
           false, KvStatus::Unauthorised},
          {"0\r\n\r\n", false, KvStatus::Unknown},
          {"", true, KvStatus::Unknown},
          {chunk(R"({"result":{"header":{"cluster_id":"8"}}})"
                 "\n"),
           false, KvStatus::OtherCluster}}) {
    ScriptedEtcd server(loop_);
    connect({server.endpoint()});
    server.will_say(http("{" + kHeader + "}"));
    ASSERT_TRUE(get().ok());
    server.will_say(begin_ + it.says, it.closes);
    news_.clear();
    watch();
    until([&] { return !news_.empty() && !news_.back().ok(); });
    EXPECT_EQ(news_.back().status, it.means) << it.says << news_.back().message;
    const std::size_t count = news_.size();
    for (int i = 0; i < 5; ++i) loop_.defer([] {}), loop_.turn();
    EXPECT_EQ(news_.size(), count);
  }
}

TEST_F(WatchTest, MayBeEndedByItsOwnNewsAndByTheClient) {
  stop_ = true;
  first_.will_say(begin_ + chunk(line("") + line("")));
  watch();
  until([&] { return !news_.empty(); });
  for (int i = 0; i < 5; ++i) loop_.defer([] {}), loop_.turn();
  EXPECT_EQ(news_.size(), 1U);
  watch();
  client_.reset();
  watch_.reset();
  EXPECT_EQ(news_.size(), 1U);
}

TEST_F(WatchTest, IsOverWhenItWasNotTakenOnOrItsEndpointIsGivenUp) {
  watch(kShort);
  until([&] { return news_.size() == 1; });
  EXPECT_EQ(news_[0].status, KvStatus::Unknown);
  first_.will_say(begin_ + chunk(line(R"(,"created":true)")));
  watch();
  until([&] { return news_.size() == 2; });
  EXPECT_EQ(commit({}, kShort).status, KvStatus::Unknown);
  until([&] { return news_.size() == 3; });
  EXPECT_EQ(news_[2].status, KvStatus::Unknown);
}

} // namespace
} // namespace weir::etcd
