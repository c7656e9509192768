// One child process. Worker constructs the components and drives them on signals, reloads, node
// changes and a one-second tick. Nothing in a subfolder includes it.
#pragma once

#include "child/backend/address_watch.h"
#include "child/backend/client_sampler.h"
#include "child/backend/role_finder.h"
#include "child/balancer.h"
#include "child/cancel_desk.h"
#include "child/console/node_asker.h"
#include "child/console/survey.h"
#include "child/gradual_drain.h"
#include "child/listener.h"
#include "child/login/defaults_refresh.h"
#include "child/login/login_probe.h"
#include "child/login/lookup_monitor.h"
#include "child/memory_guard.h"
#include "child/node_work.h"
#include "child/notify/shared_listener.h"
#include "child/read/query_cache.h"
#include "child/read/read_channels.h"
#include "child/routing/catalog_lookup.h"
#include "child/routing/known_settings.h"
#include "child/routing/sequence_readers.h"
#include "child/routing/unknown_code.h"
#include "child/routing/write_marks.h"
#include "child/routing/write_predictor.h"
#include "child/session_table.h"
#include "child/vip_clients.h"
#include "common/base/spaced_reports.h"
#include "common/process/role.h"
#include "common/shmem/counters/statement_table.h"

namespace weir::child {

class Worker final : public process::Role, private SessionHost {
public:
  explicit Worker(process::RoleContext& context);
  ~Worker() override;
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  Status start() override;
  EventLoop& loop() override { return runtime_.loop(); }

  // During an upgrade, no client is accepted, no transaction begins, and the child does not retire.
  void hold(ClientSession::Gate gate);
  void release_hold();

  // For an upgrade, and for tests, which add sessions on socket pairs and turn the loop themselves.
  SessionTable& sessions() { return sessions_; }
  const SessionServices& services() const { return session_services_; }

private:
  // SessionHost
  void schedule_idle_check() override { idle_timer_.arm(SessionTable::kSuspendCheck); }
  void set_deadline(Monotonic at) override { sessions_.set_deadline(at); }
  void on_closed(int slot) override { sessions_.remove(slot); }
  void migrate_soon(int slot) override { sessions_.migrate_soon(slot); }
  std::uint64_t next_session_number() override { return sessions_.next_number(); }
  CancelKey new_cancel_key(int slot) override { return sessions_.login_ids().assign(slot); }
  void route_cancel(CancelKey key, const std::function<void()>& done) override {
    cancels_.route(key, done);
  }
  void locate_client(std::uint32_t login_id, CancelDesk::Located done) override {
    cancels_.locate(login_id, std::move(done));
  }
  void signal_client(CancelKey key, parser::Signal signal,
                     std::function<void(bool)> done) override {
    cancels_.signal(key, signal, std::move(done));
  }
  void on_state_growth(std::size_t bytes) override { memory_.on_growth(bytes); }

  void watch_signals() override;
  void reload();
  void apply_control();
  void begin_shutdown();
  void enforce_pauses(std::int64_t since);
  void disconnect(const Kills& kills);
  void cancel_statements(const shmem::PoolerState::Cancel& cancel);
  void update_statement_limits();
  void report(std::uint32_t wanted, admin::Census& into);
  void on_wake();
  void on_session_removed();
  void keep_reported_parameters(const LoginInfo& info);
  void refresh_nodes();
  void on_address_moved(bool replaced);
  void forget_replaced_server();
  void close_recalled();
  void follow_lock_waits();
  void stop(Runtime::Phase how);
  void tick();
  void maybe_exit();

  // In dependency order: each component uses only those above it.
  process::RoleContext& context_;
  Runtime runtime_{context_};
  SharedRows rows_{context_};
  Siblings siblings_{context_};
  Cluster cluster_{runtime_, rows_, [this] { refresh_nodes(); }};
  DirectHosts hosts_{runtime_, [this] { backends_.check_addresses(); }};
  ServerGroups groups_{cluster_, hosts_};
  CredentialStore credentials_{runtime_, siblings_};
  LoginCache logins_{runtime_, groups_,
                     [this](const LoginInfo& info) { keep_reported_parameters(info); },
                     [this](const LoginInfo& info) { backends_.login_has_changed(info); }};
  WaitQueue waiters_{runtime_.loop()};
  ReplayQueue replay_queue_{runtime_};
  BackendRows backend_rows_{context_};
  UsageCounts usage_{*context_.mapping, context_.slot, runtime_.loop()};
  StatementLimits statement_limits_{usage_};
  PoolerView control_{*context_.mapping};
  const BackendServices backend_services_{runtime_,      cluster_,          credentials_,
                                          backend_rows_, detached_cancels_, groups_,
                                          control_,      addresses_,        service_client_};

  AccessCache access_{runtime_, cluster_};
  DetachedCancels detached_cancels_{backend_services_, [this] { maybe_exit(); }};
  const PoolServices pool_services_{backend_services_, rows_,  logins_, access_,
                                    siblings_,         roles_, usage_};
  BackendCache backends_{pool_services_};

  ServiceClient service_client_{backend_services_};
  RoleFinder roles_{backend_services_};
  AddressWatch addresses_{backend_services_, [this](bool replaced) { on_address_moved(replaced); }};
  ClientSampler client_sampler_{backend_services_};
  LookupMonitor lookup_monitor_{backend_services_};
  AuthThreads auth_threads_{ThreadPool(loop()), ThreadPool(loop()), ThreadPool(loop())};
  PendingLogins pending_logins_{rows_};
  HbaHosts hba_hosts_{runtime_};
  const LoginServices login_services_{pool_services_, backends_,  auth_threads_, pending_logins_,
                                      probes_,        hba_hosts_, *this};

  LoginProbes probes_;

  CatalogLookup catalog_lookup_{backend_services_, waiters_};
  Resolver resolver_{runtime_, catalog_lookup_};
  RecentTables recent_tables_{runtime_, cluster_};
  WriteMarks write_marks_{runtime_, resolver_, recent_tables_, backends_.leases()};
  WritePredictor write_predictor_;
  shmem::StatementTable statement_table_{context_.mapping->statement_region(context_.slot)};
  ReadChannels read_channels_{backend_services_, backends_};
  QueryCache query_cache_{runtime_};
  UnknownCode unknown_code_;
  SequenceReaders sequence_readers_;
  KnownSettings known_settings_;
  SharedListener shared_listener_{backend_services_, waiters_};
  DefaultsRefresh defaults_refresh_{login_services_};
  SpacedReports conflict_reports_{std::chrono::minutes(1)};
  SpacedReports stale_read_reports_{std::chrono::minutes(1)};
  SpacedReports shed_reports_{std::chrono::seconds(1)};
  std::vector<std::weak_ptr<const TerminationCheck>> termination_checks_;
  Survey survey_;
  NodeAsker node_asker_{runtime_};
  const SessionServices session_services_{
      login_services_,
      waiters_,
      replay_queue_,
      client_sampler_,
      resolver_,
      catalog_lookup_,
      recent_tables_,
      write_marks_,
      write_predictor_,
      statement_table_,
      statement_limits_,
      read_channels_,
      query_cache_,
      unknown_code_,
      sequence_readers_,
      known_settings_,
      shared_listener_,
      defaults_refresh_,
      conflict_reports_,
      stale_read_reports_,
      shed_reports_,
      termination_checks_,
      {runtime_, cluster_, backends_.leases(), survey_, node_asker_, control_}};

  SessionTable sessions_{session_services_, [this] { on_session_removed(); }};
  CancelDesk cancels_{backend_services_, sessions_};
  MemoryGuard memory_{runtime_, sessions_, query_cache_};
  Listener listener_{login_services_, sessions_, [this] { reload(); }};
  Balancer balancer_{runtime_, sessions_};
  VipClients vip_clients_{runtime_, sessions_};
  GradualDrain drain_{runtime_, control_, sessions_};
  NodeWorkReporter node_work_{runtime_, cluster_, sessions_};

  SignalEvent on_term_, on_int_, on_hup_;
  FdEvent on_wake_;
  Timer tick_;
  Timer idle_timer_;
  Timer recall_timer_; // while a database is recalled
  std::uint64_t config_generation_ = context_.config_generation;
  std::uint64_t next_file_reload_ = 1; // ReloadChannel::next_attempt() at the last reload
  Monotonic last_activity_ = monotonic_now();
  SpacedReports postponed_retirements_{std::chrono::hours(1)};
  bool is_held_ = false;
  Monotonic may_exit_at_{}; // what is being closed is waited for till then
};

} // namespace weir::child
