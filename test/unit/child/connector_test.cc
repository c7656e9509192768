// Connector and BackendCache in front of a scripted server.
#include <netinet/in.h>

#include "child/backend/address_watch.h"
#include "child/backend/role_finder.h"
#include "common/wire/encode.h"
#include "test/unit/child/session_fixture.h"

namespace weir::child {
namespace {

using enum Connector::Outcome;

std::string ready(char status = 'I', std::string before = {}) {
  wire::encode_ready_for_query(before, status);
  return before;
}

std::string login_ok() {
  std::string out;
  wire::encode_authentication_ok(out);
  return ready('I', out);
}

std::string fatal(std::string_view code) {
  std::string out;
  wire::encode_error(out, make_fatal(code, "scripted"));
  return out;
}

// Answers each read of its latest connection with the next reply. Silent when there is none.
struct ScriptedServer {
  explicit ScriptedServer(EventLoop& loop) {
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    socklen_t size = sizeof address;
    auto* raw = reinterpret_cast<sockaddr*>(&address);
    EXPECT_TRUE(::bind(listener.get(), raw, size) == 0 && ::listen(listener.get(), 32) == 0 &&
                ::getsockname(listener.get(), raw, &size) == 0);
    port = ntohs(address.sin_port);
    on_accept.watch_read(loop, listener.get(), [this, &loop] {
      peers.emplace_back(::accept(listener.get(), nullptr, nullptr));
      on_read.watch_read(loop, peers.back().get(), [this] { answer(peers.back().get()); });
    });
  }
  void answer(int fd) {
    std::array<char, 4096> bytes{};
    const ssize_t count = ::recv(fd, bytes.data(), bytes.size(), 0);
    if (count <= 0 || replies.empty()) return on_read.disarm();
    received.append(bytes.data(), static_cast<std::size_t>(count));
    ::send(fd, replies.front().data(), replies.front().size(), MSG_NOSIGNAL);
    replies.pop_front();
  }

  UniqueFd listener{::socket(AF_INET, SOCK_STREAM, 0)};
  std::vector<UniqueFd> peers;
  FdEvent on_accept, on_read;
  int port = 0;
  std::deque<std::string> replies;
  std::string received;
};

// Node 0 is the primary and node 1 a standby.
struct ConnectorTest : SessionFixture, BackendWaiter {
  explicit ConnectorTest(const std::string& settings = {})
      : context(configure("backend_hostname0 = h\nbackend_port0 = 1\nconnect_timeout = 1000\n"
                          "server_check_delay = 0\n" +
                          settings)) {
    const auto view = std::make_unique<shmem::NodeView>();
    view->count = 2;
    view->primary = 0;
    view->nodes[0].hostname.assign("127.0.0.1");
    view->nodes[0].port = server.port;
    view->nodes[0].status = shmem::NodeStatus::Up;
    view->nodes[0].endpoint.server.id = 1; // a health check has found that it is not forwarded
    view->nodes[1] = view->nodes[0];
    context.mapping->node_table().publish(*view);
    cluster.refresh();
  }
  void on_backend(std::unique_ptr<Backend> backend) override { job.backend = std::move(backend); }
  void on_backend_failed(int, const AcquireFailure&) override { ADD_FAILURE(); }

  void open(int node = 0, std::uint64_t login_change = 0) {
    Connector::Job next{std::make_unique<Backend>(services, node, key), {}};
    next.backend->home = &group;
    next.backend->login_change = login_change;
    next.waiting.waiter = this;
    connector.open(std::move(next));
  }
  // Runs the loop until a connection is returned.
  Connector::Outcome play(std::deque<std::string> replies) {
    job = {};
    server.replies = std::move(replies);
    while (job.backend == nullptr && !HasFailure()) runtime.loop().turn();
    return outcome;
  }

  process::RoleContext& context;
  Runtime runtime{context};
  ScriptedServer server{runtime.loop()};
  SharedRows rows{context};
  Siblings siblings{context};
  Cluster cluster{runtime, rows, [] {}};
  CredentialStore credentials{runtime, siblings};
  DirectHosts hosts{runtime, [] {}};
  ServerGroups groups{cluster, hosts};
  LoginCache logins{runtime, groups, [](const LoginInfo&) {}, [](const LoginInfo&) {}};
  BackendRows backend_rows{context};
  AccessCache access{runtime, cluster};
  PoolerView control{*context.mapping};
  const BackendServices backend_services{runtime, cluster, credentials, backend_rows,  cancels,
                                         groups,  control, addresses,   service_client};
  DetachedCancels cancels{backend_services, [] {}};
  ServiceClient service_client{backend_services};
  RoleFinder roles{backend_services};
  AddressWatch addresses{backend_services, [](bool) {}};
  UsageCounts usage{*runtime.context().mapping, 0, runtime.loop()};
  const PoolServices services{backend_services, rows, logins, access, siblings, roles, usage};

  const BackendKey key{"db", "ann", {}, {}};
  std::shared_ptr<config::Route> route =
      std::make_shared<config::Route>(*runtime.route("db", "ann"));
  BackendGroup group = [this] {
    BackendGroup made;
    made.key.node = 0;
    made.route = route;
    return made;
  }();
  Connector::Job job;
  Connector::Outcome outcome = Opened;
  LoginFailure failure;
  Connector connector{services,
                      [this](Connector::Job done, Connector::Outcome how, const LoginFailure& why) {
                        job = std::move(done);
                        outcome = how;
                        failure = why;
                      },
                      [] {}};
};

TEST_F(ConnectorTest, RefusesAConnectionOnWhichConnectQueryLeftATransactionOpen) {
  route->connect_query = "BEGIN";
  open();
  EXPECT_EQ(play({login_ok(), ready('T')}), LoginFailed);
  EXPECT_EQ(failure.error.message, "connect_query failed: it has left a transaction open");
  EXPECT_FALSE(connector.has_job(group));
}

TEST_F(ConnectorTest, AnUnansweredConnectQueryTimesOut) {
  route->connect_query = "SELECT 1";
  open();
  EXPECT_EQ(play({login_ok()}), LoginFailed);
  EXPECT_EQ(failure.kind, LoginFailure::Kind::Timeout);
}

TEST_F(ConnectorTest, OnlyAnOutagePausesLoginsToTheNode) {
  for (const std::string_view code : {"28000", "53300", "57P03"}) {
    open();
    EXPECT_EQ(play({fatal(code)}), LoginFailed);
    EXPECT_EQ(connector.cached_failure({{}, 0}).has_value(), code == "57P03");
    EXPECT_EQ(connector.may_login({{}, 0}), code != "57P03");
  }
  EXPECT_TRUE(connector.may_login({{}, 1}));
  connector.end_pause({{}, 0});
  EXPECT_TRUE(connector.may_login({{}, 0}));
}

TEST_F(ConnectorTest, LimitsAndAbortsLoginsForEachNode) {
  for (int i = 0; i < Connector::kMaxLogins; ++i) open();
  EXPECT_FALSE(connector.may_login({{}, 0}));
  EXPECT_TRUE(connector.may_login({{}, 1}));
  connector.abort(1, true, {});
  EXPECT_TRUE(connector.has_job(group));
  connector.abort(0, true, {});
  EXPECT_FALSE(connector.has_job(group));
  EXPECT_EQ(outcome, LoginFailed);
}

TEST_F(ConnectorTest, ALoginContinuesAfterItsWaiterWithdraws) {
  open();
  EXPECT_EQ(connector.withdraw(*this), 1U);
  EXPECT_EQ(play({login_ok()}), Opened);
  EXPECT_EQ(job.waiting.waiter, nullptr);
}

TEST_F(ConnectorTest, ACheckMustLeaveTheConnectionIdle) {
  open();
  play({login_ok()});
  connector.check(std::exchange(job, {}));
  EXPECT_EQ(play({ready()}), CheckPassed);
  connector.check(std::exchange(job, {}));
  EXPECT_EQ(play({ready('T')}), CheckFailed);
}

struct ConnectorDefaultsTest : ConnectorTest {
  ConnectorDefaultsTest() : ConnectorTest("sr_check_user = checker\n") {
    info.fingerprint = "new|";
  }
  Connector::Outcome open_with(int node, const wire::TextValue& fingerprint) {
    std::string data_row;
    wire::encode_data_row(data_row, {&fingerprint, 1});
    open(node, logins.changes());
    std::deque<std::string> replies{login_ok(), ready('I', data_row)};
    if (node != 0) replies.insert(replies.begin() + 1, ready()); // its identity
    return play(std::move(replies));
  }

  LoginInfo& info = logins.entry(key.target());
};

TEST_F(ConnectorDefaultsTest, AStandbyIsUsedOnlyAfterItHasShownAChange) {
  EXPECT_EQ(open_with(1, "new"), Opened);
  logins.invalidate();
  group.oldest_change = logins.changes();
  EXPECT_EQ(open_with(1, "old"), DefaultsDiffer);
  EXPECT_TRUE(info.check_again);
  EXPECT_EQ(open_with(1, "new"), Outdated);
  EXPECT_EQ(open_with(1, "new"), Opened);
}

TEST_F(ConnectorDefaultsTest, AChangeOnThePrimaryIsAnnouncedOnce) {
  EXPECT_EQ(open_with(0, "new|other server defaults"), Opened);
  EXPECT_EQ(open_with(0, "newer"), Outdated);
  EXPECT_EQ(open_with(0, "newer"), Opened);
  EXPECT_EQ(logins.changes(), 1U);
  EXPECT_TRUE(info.refresh_is_due);
}

TEST_F(ConnectorTest, TheCacheChecksAnIdleConnectionOfASaturatedServer) {
  BackendCache cache(services);
  AcquireRequest request;
  request.key = &key;
  request.node = 1;
  ASSERT_FALSE(cache.acquire(request, *this).full);
  play({login_ok()});
  BackendGroup& pool = *job.backend->home;
  cache.give_back(std::move(job.backend));
  pool.saturated_until = Monotonic::max();
  ASSERT_FALSE(cache.acquire(request, *this).full);
  EXPECT_EQ(rows.own_row().waiting.load(), 1U);
  play({ready()});
  EXPECT_EQ(rows.own_row().waiting.load(), 0U);
  cache.discard(std::move(job.backend), CloseCause::Evicted);
  EXPECT_EQ(pool.total, 0);
  runtime.loop().turn();
}

} // namespace
} // namespace weir::child
