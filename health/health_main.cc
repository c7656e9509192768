#include "health/health_main.h"

#include <algorithm>
#include <csignal>
#include <utility>
#include <vector>

#include "common/base/io/host_resolver.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/config/foreign_files.h"
#include "common/config/log_settings.h"
#include "common/config/tenants.h"
#include "common/config/topology.h"
#include "common/ledger/other_clients.h"
#include "common/pgclient/service_login.h"
#include "common/security/reload.h"
#include "common/security/settings.h"
#include "common/shmem/mapping.h"
#include "health/node_watch.h"
#include "health/orphans.h"
#include "health/replication.h"
#include "health/slot_monitor.h"
#include "health/wal_sampler.h"

namespace weir::health {
namespace {

constexpr Milliseconds kPeriod{1000};
// somebody may promote another server at any moment, and clients wait for it
constexpr Milliseconds kWithoutPrimary{200};

class Health final : public process::Role {
public:
  explicit Health(process::RoleContext& context)
      : context_(context), config_(context.config), resolver_(loop_, [this] { tick(); }),
        replication_(loop_, context.mapping->observations()), orphans_(context),
        sampler_(loop_, context, [this](const shmem::NodeView& view, int node) {
          return sampler_login(view, node);
        }) {}

  EventLoop& loop() override { return loop_; }

  Status start() override {
    log::configure(config::log_settings(*config_));
    WEIR_TRY(adopt(context_.security));
    on_wake_.watch_read(loop_, context_.wakes->at(process::RoleContext::kHealthWake).fd(), [this] {
      const bool has_other_news = context_.wakes->at(process::RoleContext::kHealthWake).drain();
      sampler_.update();
      if (!has_other_news) return;
      hints();
      looks();
      take_reports();
      look_after_orphans();
    });
    orphans_timer_.set(loop_, [this] { look_after_orphans(); });
    tick_.set(loop_, [this] { tick(); });
    tick();
    if (context_.mapping->status().config_generation.load() != context_.config_generation) reload();
    return {};
  }

private:
  struct Watched {
    std::unique_ptr<NodeWatch> watch; // null: no such node
    std::uint64_t suspicions = 0;
    std::uint64_t looks = 0;
    ledger::OtherClients others;
    SlotMonitor slots;
    bool lacks_position = false; // its check could not read the WAL position
  };

  void watch_signals() override {
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
  }

  // A new LibpqTls makes the probes reconnect, so it is replaced only if it differs.
  Status adopt(const std::shared_ptr<const security::Settings>& settings) {
    const auto& before = credentials_.settings;
    if (before == nullptr || security::server_tls_differs(*before, *settings)) {
      auto tls = security::LibpqTls::create(*settings);
      if (!tls) return fail(tls.error());
      credentials_.tls = *std::move(tls);
      security::export_libpq_environment(*settings);
    }
    credentials_.settings = settings;
    return {};
  }

  void reload() {
    const auto reloaded = security::reload(*context_.reloads, *config_, *credentials_.settings);
    const Status adopted = reloaded ? adopt(reloaded->security) : fail(reloaded.error());
    if (!adopted) return log::error("reload failed: {}", adopted.error().one_line());
    config_ = reloaded->config;
    sampler_.reconfigure();
    log::configure(config::log_settings(*config_));
    tick();
    for (Watched& node : nodes_) {
      node.slots.query_soon();
      if (node.watch != nullptr) node.watch->check_soon();
    }
  }

  void tick() {
    context_.mapping->status().health_beat.fetch_add(1, std::memory_order_relaxed);
    if (context_.mapping->node_table().epoch() != nodes_seen_.epoch)
      context_.mapping->node_table().read(nodes_seen_);
    hurried_ = false;
    const int primary = nodes_seen_.primary;
    const bool well = primary >= 0 && nodes_seen_.at(primary).status == shmem::NodeStatus::Up;
    tick_.arm(well ? kPeriod : kWithoutPrimary);
    resolver_.set_max_ttl(config::server_name_ttl(*config_));
    replication_.tick(*config_, nodes_seen_.primary, monotonic_now());
    if (nodes_.size() < config_->backends.size()) nodes_.resize(config_->backends.size());
    for (std::size_t id = 0; id < nodes_.size(); ++id) {
      Watched& node = nodes_[id];
      const bool exists = id < config_->backends.size() && config_->backends[id].port != 0;
      if (!exists && node.watch != nullptr) node.watch->stop();
      if (exists && node.watch == nullptr) node.watch = watch(static_cast<int>(id));
      if (!exists) continue;
      if (needs_checks(static_cast<int>(id))) {
        node.watch->tick();
      } else {
        node.watch->rest();
      }
    }
    sampler_.update();
    take_reports();
    look_after_orphans();
    warn_of_missing_positions();
  }

  bool needs_checks(int node) const {
    // Clients that wait for a primary have no connection, and only a check can find one.
    if (!config_->connect_on_demand || nodes_seen_.primary < 0) return true;
    return context_.ledger->leased_on(node) > 0 || context_.ledger->listeners() > 0;
  }

  void take_reports() {
    for (const Watched& node : nodes_) {
      if (node.watch != nullptr) node.watch->take_report();
    }
  }

  // Once, until all positions are available again.
  void warn_of_missing_positions() {
    const bool no_login = shmem::has_client_roles(nodes_seen_);
    const bool missing = no_login || std::ranges::any_of(nodes_, &Watched::lacks_position);
    if (std::exchange(warned_of_positions_, missing) || !missing) return;
    if (no_login)
      return log::warning(
          "no health check can log in, so roles come from backend_flag and from clients' "
          "connections, and no standby is promoted: set a working sr_check_user");
    const bool reads_on_standbys = config_->backend_clustering_mode == "streaming_replication" &&
                                   config_->backends.size() > 1 && config_->load_balance_mode;
    if (reads_on_standbys)
      log::warning("WAL positions are unavailable. {}", reads_without_positions(*config_));
  }

  std::unique_ptr<NodeWatch> watch(int id) {
    NodeWatch::Owner owner;
    owner.targets = [this, id] { return targets(id); };
    owner.policy = [this, id] { return policy(id); };
    owner.told = [this, id](const auto& answer, auto& seen) { told(id, answer, seen); };
    owner.unreachable = [this, id](const std::string& address) {
      resolver_.failed(config_->backends.at(static_cast<std::size_t>(id)).hostname, address);
    };
    return std::make_unique<NodeWatch>(loop_, context_, id, std::move(owner));
  }

  std::optional<ServerLogin> sampler_login(const shmem::NodeView& view, int node) const {
    if (!config::knows_roles(*config_) || shmem::has_client_roles(view) ||
        std::cmp_greater_equal(node, config_->backends.size()))
      return std::nullopt;
    return security::service_login(*config_, view, node, credentials_,
                                   security::ServiceRole::Monitor);
  }

  void look_after_orphans() {
    if (orphans_timer_.armed()) return;
    // No check can see the servers of [databases] entries, so their leases are freed by age.
    orphans_.answered(shmem::kDirectNode, {});
    const std::vector<int> nodes = orphans_.nodes();
    for (const int id : nodes) look_at(id);
    if (!nodes.empty()) orphans_timer_.arm(Orphans::kPause);
  }

  // A child had trouble with a node: it is looked at now and not when it is due.
  void hints() {
    for (std::size_t id = 0; id < nodes_.size(); ++id) {
      const std::uint64_t count = context_.mapping->suspicions().count(static_cast<int>(id));
      if (count == std::exchange(nodes_[id].suspicions, count) || nodes_[id].watch == nullptr)
        continue;
      if (config_->failover_on_backend_error) nodes_[id].watch->hint();
      if (static_cast<int>(id) != nodes_seen_.primary) continue;
      // It may be that another is the primary now.
      for (std::size_t other = 0; other < nodes_.size(); ++other) look_at(static_cast<int>(other));
      if (!std::exchange(hurried_, true)) tick_.arm(kWithoutPrimary);
    }
  }

  // The parent decides something that hangs on what the node is now.
  void looks() {
    for (std::size_t id = 0; id < nodes_.size(); ++id) {
      const std::uint64_t count = context_.mapping->looks().count(static_cast<int>(id));
      if (count != std::exchange(nodes_[id].looks, count)) look_at(static_cast<int>(id));
    }
  }

  void look_at(int id) {
    const auto index = static_cast<std::size_t>(id);
    if (id >= 0 && index < nodes_.size() && nodes_[index].watch != nullptr)
      nodes_[index].watch->look();
  }

  ProbeTarget target(const config::BackendConfig& backend, security::ServiceRole role) {
    ProbeTarget target;
    static_cast<security::ServiceLogin&>(target) =
        security::service_login(*config_, backend, "", credentials_, role);
    if (!target.password_error.empty() && !std::exchange(warned_secret_, true))
      log::warning("could not use the health check's password: {}", target.password_error);
    if (backend.connect_timeout > 0) target.connect_timeout = Milliseconds(backend.connect_timeout);
    if (backend.health_check_timeout > 0)
      target.query_timeout = std::chrono::seconds(backend.health_check_timeout);
    target.login_counts_as_query = config::has_tcp_connect_timeout(*config_);
    if (target.login_counts_as_query && backend.connect_timeout == 0)
      target.connect_timeout = target.query_timeout;
    // a frozen server takes connections, and is silent
    target.connect_timeout = std::min(target.connect_timeout, target.query_timeout);
    return target;
  }

  NodeWatch::Targets targets(int id) {
    const config::BackendConfig& backend = config_->backends.at(static_cast<std::size_t>(id));
    const std::string host = backend.hostname.empty() ? "/tmp" : backend.hostname;
    NodeWatch::Targets targets{target(backend, security::ServiceRole::Monitor),
                               target(backend, security::ServiceRole::Health),
                               resolver_.addresses(host), resolver_.pending(host)};
    targets.fresh.login_only = true;
    ProbeTarget& kept = targets.kept;
    kept.replication = replication_.wants_rows(id);
    kept.slots = nodes_.at(static_cast<std::size_t>(id)).slots.is_due(monotonic_now());
    orphans_.add_questions(id, kept);
    if (kept.user.empty() && !std::exchange(warned_, true))
      log::warning("neither sr_check_user nor health_check_user is set: health checks only test "
                   "whether a server accepts connections");
    return targets;
  }

  NodeWatch::Policy policy(int id) const {
    const config::BackendConfig& backend = config_->backends.at(static_cast<std::size_t>(id));
    NodeWatch::Policy policy;
    policy.rules.retries = static_cast<int>(backend.health_check_max_retries);
    policy.rules.rise = static_cast<int>(config_->health_check_rise);
    policy.rules.startup_ms = config_->health_check_startup_timeout * 1000;
    policy.rules.shutdown_is_failure = config_->failover_on_backend_shutdown;
    policy.times.period = std::chrono::seconds(backend.health_check_period);
    policy.times.retry_delay = std::chrono::seconds(backend.health_check_retry_delay);
    policy.is_primary = id == nodes_seen_.primary;
    policy.address_period = std::chrono::seconds(config_->address_check_period);
    if (nodes_seen_.has(id)) {
      policy.purpose = shmem::purpose_of(nodes_seen_, id);
      policy.not_following = nodes_seen_.at(id).not_following();
    }
    policy.stall_timeout_ms = 1000 * config_->promote_stall_timeout;
    policy.node_count = static_cast<int>(config_->backends.size());
    return policy;
  }

  void report_slots(int id, const ProbeAnswer& answer) {
    SlotMonitor& slots = nodes_.at(static_cast<std::size_t>(id)).slots;
    const auto report =
        slots.answered(answer, config_->inactive_slot_warning_size, monotonic_now());
    if (!report) return;
    context_.mapping->observations().slots.publish(id, report->slots);
    for (const std::string& text : report->warnings) log::warning("node {}: {}", id, text);
  }

  // After a change, the children check the defaults of each user: see login_defaults.h.
  void follow_defaults(int id, const ProbeAnswer& answer) {
    const std::string_view now = answer.facts.defaults.view();
    const bool is_primary =
        answer.in_recovery == 0 && (id == nodes_seen_.primary || primary_defaults_.empty());
    if (!is_primary) return;
    const std::string& version = answer.role_settings_version;
    if (!version.empty()) {
      const std::string before = std::exchange(role_settings_version_, version);
      if (!before.empty() && before != version) ++context_.mapping->status().role_settings_changes;
    }
    if (now.empty()) return;
    if (!primary_defaults_.empty() && primary_defaults_ != now)
      ++context_.mapping->status().login_changes;
    primary_defaults_ = now;
  }

  void told(int id, const ProbeAnswer& answer, shmem::Observation& seen) {
    orphans_.answered(id, answer);
    report_slots(id, answer);
    follow_defaults(id, answer);
    if (answer.answer == shmem::Answer::Ok) {
      const std::uint64_t position = answer.in_recovery == 1 ? answer.facts.replayed : answer.lsn;
      nodes_[static_cast<std::size_t>(id)].lacks_position = position == 0 && !answer.errors.empty();
      ledger::OtherClients& others = nodes_[static_cast<std::size_t>(id)].others;
      if (answer.clients >= 0)
        others.saw(answer.clients - context_.ledger->leased_on(id),
                   monotonic_milliseconds(monotonic_now()));
      // With a shared budget, these would include the other proxies' pools.
      seen.other_clients = config::shares_budget(*config_) ? 0 : others.peak();
      if (answer.max_connections > 0)
        seen.reserved_connections = answer.reserved_connections + seen.other_clients;
    }
    const bool ask_primary = replication_.answered(*config_, id, answer, seen.several_servers);
    seen.replication_state.assign(replication_.row(id).state);
    seen.sync_state.assign(replication_.row(id).sync_state);
    // When this turn is over: the probe whose answer this is may be the primary's own.
    if (ask_primary) loop_.defer([this, primary = nodes_seen_.primary] { look_at(primary); });
  }

  process::RoleContext& context_;
  EventLoop loop_;
  std::shared_ptr<const config::Config> config_;
  security::ServiceCredentials credentials_{nullptr, nullptr, security::TokenSource::of(context_)};
  HostResolver resolver_;
  Replication replication_;
  Orphans orphans_;
  WalSampler sampler_;
  std::string primary_defaults_; // see server_defaults.h
  std::string role_settings_version_;
  shmem::NodeView nodes_seen_;
  std::vector<Watched> nodes_;
  SignalEvent on_hup_;
  FdEvent on_wake_;
  bool hurried_ = false; // the next tick was brought forward: more hints must not put it off
  Timer tick_;
  Timer orphans_timer_;
  bool warned_ = false;
  bool warned_of_positions_ = false;
  bool warned_secret_ = false;
};

} // namespace

std::unique_ptr<process::Role> make_health(process::RoleContext& context) {
  return std::make_unique<Health>(context);
}

int health_main(process::RoleContext& context) {
  log::set_process_name("health");
  std::signal(SIGPIPE, SIG_IGN);
  return Health(context).run();
}

} // namespace weir::health
