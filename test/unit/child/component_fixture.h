// The components of one session in transaction pooling, without ClientSession and without servers.
// Node 0 is the primary. Node 1 is a standby and gets all reads.
#pragma once

#include "test/unit/child/messages.h"
#include "test/unit/child/session_fixture.h"
#include "test/unit/socket_pair.h"

namespace weir::child {

struct ComponentFixture : SessionFixture, StreamHandler, WaitingRead, ReadHost {
  explicit ComponentFixture(const std::string& settings = {})
      : process(configure(settings + "\n[databases]\n* = dbname=app\n")) {
    view->count = 2;
    view->primary = 0;
    view->nodes[0].hostname.assign("/nonexistent");
    view->nodes[0].port = 1;
    view->nodes[0].status = shmem::NodeStatus::Up;
    view->nodes[1] = view->nodes[0];
    view->nodes[0].role = shmem::NodeRole::Primary;
    view->nodes[1].role = shmem::NodeRole::Standby;
    view->nodes[0].weight = 0;
    view->nodes[1].weight = 1;
    publish_nodes();
    client.pool_mode = PoolMode::Transaction;
    client.login = &client.services.logins.entry({});
    client.servers = client.login->servers = servers_of(client.services, {{}, {}, {}, {}, true});
    client.login->defaults_known = true;
    client.login->unusual_isolation = client.login->serializable_default = false;
    client.login->parameters = {{"client_encoding", "UTF8"}, {"TimeZone", "UTC"}};
    core.phase = ClientState::Idle;
    effects.on_settings_changed();
    primary.take_over(std::move(to_primary.near));
  }
  void on_readable() override {}
  void on_drained() override {}
  void resume_read() override {}
  void on_read_done(Monotonic) override {}
  void serve_again_soon() override {}
  void on_channel_offered() override {}
  void on_shared_lost(const Backend&, Monotonic) override {}

  void publish_nodes() {
    process.mapping->node_table().publish(*view);
    client.services.cluster.refresh();
  }
  // Makes the bytes the current batch and routes it.
  Batch& read(const std::string& bytes) {
    if (reader.has_batch()) reader.consume(true);
    attempt = {};
    plan.entries.clear();
    reader.append(as_bytes(bytes));
    reader.keep();
    EXPECT_EQ(reader.next(), BatchReader::Event::NewBatch);
    statements.parse(reader.batch());
    statements.resolve(reader.batch());
    router.plan(reader.batch(), plan);
    attempt.use(router.choose_node().node);
    return reader.batch();
  }
  // Returns what the primary has received.
  std::string send(Backend& backend, const std::string& bytes) {
    connections.activate(backend);
    sender.send(backend, read(bytes), plan);
    return drain(to_primary);
  }
  // Ends the exchange with these replies. Returns what the client has received.
  std::string reply(const std::string& bytes) {
    EXPECT_EQ(relay.feed(*connections.active(), as_bytes(bytes)).event, ReplyRelay::Event::Ready);
    relay.on_ready(*connections.active());
    meter.on_answered();
    exchange.finish();
    return drain(to_client);
  }
  void run_sql(const std::string& sql, const std::string& tag, char status = 'I') {
    send(primary, msg::query(sql));
    reply(msg::done(tag, status));
  }
  void defer_begin() {
    EXPECT_EQ(local_transaction.execute(read(msg::query("BEGIN")), out), LocalReply::Done);
  }
  std::string drain(const SocketPair& pair) {
    stream.uncork();
    client.loop().outbox().send();
    std::array<char, 8192> bytes{};
    const ssize_t count = ::recv(pair.far.get(), bytes.data(), bytes.size(), 0);
    return {bytes.data(), count > 0 ? static_cast<std::size_t>(count) : 0};
  }
  static bool has(std::string_view text, std::string_view part) {
    return text.find(part) != std::string_view::npos;
  }

  process::RoleContext& process;
  std::unique_ptr<shmem::NodeView> view = std::make_unique<shmem::NodeView>();
  SocketPair to_client, to_primary;
  ClientContext client{worker().services(), 1};
  Stream stream{client.loop(), std::move(to_client.near), *this};
  InputScheduler scheduler{client.loop(), [] {}};
  SessionParts parts{client, stream, scheduler, *this, *this};
  SessionCore& core = parts.core;
  TrackingPart& tracking = parts.tracking;
  PreparedPart& prepared_part = parts.prepared;
  RoutingPart& routing = parts.routing;
  SetupPart& setup_part = parts.setup;
  StatisticsPart& statistics = parts.statistics;
  AdmissionPart& admission = parts.admission;
  PoolingPart& pooling = parts.pooling;
  RecoveryPart& recovery_part = parts.recovery;
  RelayPart& relay_part = parts.relay;
  ReadPath& read_path = parts.reads;
  LocalPart& local_part = parts.local;
  ReadVerdict read_verdict{core, tracking, prepared_part.statements, routing};

  BatchReader& reader = core.reader;
  ClientWriter& output = core.output;
  Attempt& attempt = core.attempt;
  Exchange& exchange = core.exchange;
  SessionState& state = core.state;
  StatementNames& names = core.names;
  Transaction& transaction = core.transaction;
  ParameterReporter& parameters = core.parameters;
  ParseContext& parsing = core.parsing;
  ConnectionSet& connections = core.connections;
  SessionTimers& timers = core.timers;
  SetupRunner& runner = core.runner;
  QueryCancel& cancel = core.cancel;
  ListenState& listen = tracking.listen;
  SideEffectTracker& effects = tracking.effects;
  WriteTracker& writes = tracking.writes;
  StateSync& sync = tracking.sync;
  CausalReads& causal = routing.causal;
  ClientStatements& statements = prepared_part.statements;
  ReadBalancer& balancer = routing.balancer;
  Router& router = routing.router;
  StatementSetup& preparer = prepared_part.setup;
  ConnectionSetup& setup = setup_part.connection;
  LocalExecutor& commands = local_part.commands;
  LocalTransaction& local_transaction = local_part.transaction;
  StatementMapper& mapper = prepared_part.mapper;
  CommitResolver& commit = recovery_part.commit;
  BatchSender& sender = relay_part.sender;
  Recovery& recovery = recovery_part.failures;
  ReplyRelay& relay = relay_part.replies;
  StatementMeter& meter = statistics.meter;
  StateProbe& probe = setup_part.probe;

  Backend& primary = connections.add(std::make_unique<Backend>(client.services, 0, BackendKey{}));
  Backend& standby = connections.add(std::make_unique<Backend>(client.services, 1, BackendKey{}));
  RoutePlan plan;
  std::string out;
  InternalResult result;
};

} // namespace weir::child
