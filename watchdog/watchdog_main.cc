#include "watchdog/watchdog_main.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/log_settings.h"
#include "common/config/topology.h"
#include "common/pgclient/service_login.h"
#include "common/security/reload.h"
#include "common/shmem/mapping.h"
#include "upgrade/link/follower.h"
#include "watchdog/agreement/command_relay.h"
#include "watchdog/agreement/lease_clock.h"
#include "watchdog/agreement/log_text.h"
#include "watchdog/cluster_checks.h"
#include "watchdog/etcd_member/disk_reserve.h"
#include "watchdog/node_sights.h"
#include "watchdog/settings.h"
#include "watchdog/store_probe.h"
#include "watchdog/surroundings.h"
#include "watchdog/vip/vip_service.h"
#include "watchdog/write_gate.h"

namespace weir::watchdog {
namespace {

using shmem::ParentWord;
using shmem::WatchdogWord;

constexpr Milliseconds kTurn{100};
constexpr Milliseconds kWishWithin{10000};
constexpr std::chrono::seconds kStartAgain{5};
constexpr std::chrono::minutes kTidy{1};
constexpr std::chrono::seconds kApart{2};
constexpr std::chrono::seconds kHandsOver{5};
constexpr Milliseconds kWitnessLook{3000};
// Parent and children show a sign of life each second.
constexpr std::int64_t kFrozenMs = 3500;
// A new program may take this long to start, or to return to the old one.
constexpr std::chrono::seconds kUpgradeLimit{20};
constexpr Milliseconds kFirstRead{1000};

What what_of(shmem::NodeWish wish) {
  switch (wish) {
  case shmem::NodeWish::None: break;
  case shmem::NodeWish::Detach: return What::Detach;
  case shmem::NodeWish::Attach: return What::Attach;
  case shmem::NodeWish::Fence: return What::Fence;
  case shmem::NodeWish::Promote: return What::Promote;
  case shmem::NodeWish::Switch: return What::Switch;
  case shmem::NodeWish::Settle: return What::Settle;
  case shmem::NodeWish::Release: return What::Release;
  }
  return What::Refuse;
}

class Watchdog final : private upgrade::Follower::Process {
public:
  explicit Watchdog(process::RoleContext& context)
      : context_(context), config_(context.config), board_(context.mapping->watchdog()),
        pair_(is_pair(*config_)), grace_(lease_times(*config_).grace),
        gate_(context, isolation_mode(*config_), grace_) {}

  int run() {
    log::configure(config::log_settings(*config_));
    if (const Status adopted = adopt(context_.security); !adopted) {
      log::error("{}", adopted.error().one_line());
      return 1;
    }
    if (config_->sources.contains("wd_heartbeat_deadtime"))
      log::info("watchdog: wd_heartbeat_deadtime is {} s: a member that "
                "does not respond is considered lost after {} s",
                config_->wd_heartbeat_deadtime, lease_times(*config_).deadtime().count() / 1000);
    const Wake& wake = context_.wakes->at(process::RoleContext::kWatchdogWake);
    on_wake_.watch_read(loop_, wake.fd(), [this, &wake] {
      wake.drain();
      turn();
    });
    on_chld_.watch(loop_, SIGCHLD, [] {
      while (::waitpid(0, nullptr, WNOHANG) > 0) {
      }
    });
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
    tick_.set(loop_, [this] { turn(); });
    start_.set(loop_, [this] { start(); });
    tidy_.set(loop_, [this] {
      tidy_.arm(kTidy);
      if (member_ != nullptr && pgweir_ != nullptr && pgweir_->leads()) member_->drop_unlisted();
    });
    tidy_.arm(kTidy);
    apart_.set(loop_, [this] {
      apart_.arm(kApart);
      lacks_vip_means_ = !vip_obstacle(*config_).empty();
      if (member_ != nullptr && pgweir_ != nullptr && pgweir_->may_hold_address())
        member_->leave_lead_to_another();
    });
    apart_.arm(kApart);
    if (context_.mapping->status().config_generation.load() != context_.config_generation) reload();
    surroundings_.start();
    if (estate_) silent_until_ = monotonic_now() + kFirstRead;
    start();
    estate_.reset();
    turn();
    loop_.run();
    return 0;
  }

private:
  upgrade::Report hold() override {
    held_until_ = monotonic_now() + kUpgradeLimit;
    upgrade::Report report;
    const bool vip_moves =
        vip_ != nullptr && (!vip_->keeper().is_settled() || vip_->handover().grace());
    if (vip_moves) report.add_obstacle([] { return "the virtual IP, which is changing hands"; });
    const bool is_deciding =
        !token_.empty() || word_.applied < agreed_.serial || agreed_.candidate >= 0;
    if (is_deciding || begins_anew_ || stands_aside_)
      report.add_obstacle([] { return "a change in the watchdog cluster"; });
    return report;
  }

  void resume() override { held_until_ = {}; }

  void obey(upgrade::Packet order) override {
    if (order.word != upgrade::Word::Leave) return;
    Estate estate;
    if (pgweir_ != nullptr) estate.state.standing = pgweir_->standing();
    if (vip_ != nullptr) vip_->keeper().bequeath(estate);
    if (member_ != nullptr) estate.etcd = member_->release();
    // These end the commands that are not passed on.
    vip_.reset();
    member_.reset();
    bequeath(std::move(estate), follower_.parent());
  }

  Status adopt(const std::shared_ptr<const security::Settings>& settings) {
    auto tls = security::LibpqTls::create(*settings);
    if (!tls) return fail(tls.error());
    credentials_ = {settings, *std::move(tls), security::TokenSource::of(context_)};
    return {};
  }

  ServerLogin login(int node, security::ServiceRole role) const {
    return service_login(*config_, table_, node, credentials_, role);
  }

  // The node that arbitrates the VIP. Without roles the members might not agree on one.
  int primary() const {
    const bool configured = table_.primary < std::ssize(config_->backends);
    return configured && config::knows_roles(*config_) ? table_.primary : -1;
  }

  // The same, unless a change of the primary has begun.
  int settled_primary() const {
    const int node = primary();
    return node >= 0 && !table_.held && agreed_.node(node) == AgreedNode{} ? node : -1;
  }

  // The nodes may be others now. If the number of members or this member's entry has changed,
  // this process restarts, with its etcd.
  void reload() {
    const auto reloaded = security::reload(*context_.reloads, *config_, *credentials_.settings);
    const Status adopted = reloaded ? adopt(reloaded->security) : fail(reloaded.error());
    if (!adopted) return log::error("reload failed: {}", adopted.error().one_line());
    const auto& members = reloaded->config->pgweirs;
    const bool same = members == config_->pgweirs;
    const auto self = static_cast<std::size_t>(context_.pgweir_id);
    const bool keeps_place =
        members.size() == config_->pgweirs.size() && members.at(self) == config_->pgweirs.at(self);
    config_ = reloaded->config;
    log::configure(config::log_settings(*config_));
    if (same || begins_anew_) return;
    if (keeps_place) return follow_members();
    log::info("watchdog: the member list has changed; restarting the watchdog process");
    begins_anew_ = monotonic_now();
  }

  void follow_members() {
    log::info("watchdog: the entry of another member has changed");
    if (member_ == nullptr && pgweir_ != nullptr) report_through_primary();
    if (member_ == nullptr) return;
    member_->move_others(member_settings(*config_, context_.pgweir_id).machines);
    store_->move_endpoints(member_->endpoints());
    gate_.use_store(loop_, member_->endpoints());
    watch_witnesses();
  }

  void watch_witnesses() {
    std::vector<Endpoint> places;
    for (const config::PgweirConfig& pgweir : config_->pgweirs)
      places.push_back({pgweir.hostname, static_cast<int>(pgweir.wd_port)});
    witnesses_ = std::make_unique<StoreProbe>(loop_, std::move(places), kWitnessLook);
  }

  // Once another may lead, or after a moment.
  void look_at_beginning_anew() {
    if (!begins_anew_ || stopping_) return;
    const bool leads = pgweir_ != nullptr && pgweir_->cluster().leader &&
                       pgweir_->cluster().leader->member == context_.pgweir_id;
    const bool busy =
        leads || (vip_ != nullptr && (vip_->keeper().held() || vip_->keeper().awaits_successor()));
    if (!busy || monotonic_now() - *begins_anew_ >= handover_timeout() + kHandsOver) stop();
  }

  void stop() {
    if (member_ == nullptr) return loop_.stop();
    if (!std::exchange(stopping_, true)) member_->stop([this] { loop_.stop(); });
  }

  // What is wrong with the configuration of the store is said, and tried again: queries flow
  // meanwhile.
  void start() {
    const Status begun = config_->wd_etcd == "external" ? use_external() : use_managed();
    if (begun) return;
    log::error("watchdog: could not set up etcd, will retry: {}", begun.error().one_line());
    member_.reset();
    start_.arm(kStartAgain);
  }

  Status use_managed() {
    member_ = std::make_unique<EtcdMember>(loop_, member_settings(*config_, context_.pgweir_id));
    WEIR_TRY(member_->start());
    if (estate_ && estate_->etcd.pid > 0) member_->adopt(std::move(estate_->etcd));
    watch_witnesses();
    return join({.endpoints = member_->endpoints(),
                 .credentials = member_->credentials(),
                 .any_cluster = true});
  }

  Status use_external() {
    auto settings = read_external_store(*config_);
    if (!settings) return fail(settings.error());
    WEIR_TRY(join(*settings));
    report_through_primary();
    return {};
  }

  void report_through_primary() {
    const auto members = std::ranges::count_if(
        config_->pgweirs, [](const config::PgweirConfig& one) { return !one.hostname.empty(); });
    gate_.use_primary(
        loop_, [this](int node) { return login(node, security::ServiceRole::Monitor); },
        all_have_lost_store(pgweir_->settings().keys.prefix, context_.pgweir_id,
                            static_cast<int>(members)));
  }

  Status join(const EtcdClientSettings& settings) {
    auto store = EtcdClient::make(loop_, settings);
    if (!store) return fail(store.error());
    gate_.use_store(loop_, settings.endpoints);
    store_ = *std::move(store);
    ParticipantSettings own = participant_settings(*config_, context_.pgweir_id,
                                                   fmt::format("{:x}", secure_random_u64()));
    own.times.address_life = Vip::kOutlives;
    own.agreement.pair = pair_;
    const auto turn_soon = [this] { tick_.arm(Milliseconds::zero()); };
    relay_ = std::make_unique<CommandRelay>(
        board_, context_.pgweir_id, own.instance,
        CommandRelay::Parent{[this] { context_.wake_parent(); },
                             [this](int signal) {
                               log::info("watchdog: another member has requested a {}",
                                         signal == SIGHUP    ? "reload"
                                         : signal == SIGUSR1 ? "log rotation"
                                                             : "stop");
                               ::kill(context_.mapping->status().parent_pid, signal);
                             },
                             [this](const PeerCommand& command, CommandRelay::Reply reply) {
                               vip_->handover().begin(command, handover_timeout(),
                                                      std::move(reply));
                             }});
    pgweir_ = std::make_unique<Participant>(
        *store_, std::move(own),
        Participant::Owner{&lease_clock, [this](const Decision& decision) { decided(decision); },
                           [this](const Agreed& agreed) { agreed_ = agreed; },
                           [](const std::string& text) { log::info("{}", text); }, turn_soon});
    if (estate_) pgweir_->restore(estate_->state.standing);
    vip_ = std::make_unique<VipService>(loop_, context_, *store_, *pgweir_,
                                        std::bind_front(&Watchdog::login, this), turn_soon,
                                        estate_ ? &*estate_ : nullptr);
    checks_ = std::make_unique<ClusterChecks>(*store_, *pgweir_);
    return {};
  }

  void turn() {
    tick_.arm(kTurn);
    if (context_.mapping->node_table().epoch() != table_.epoch)
      context_.mapping->node_table().read(table_);
    pair_ ? gate_.update_pair(table_) : gate_.update(pgweir_.get(), outlook(), settled_primary());
    if (pair_ && member_ != nullptr) reserve_.update(monotonic_now());
    if (pgweir_ != nullptr) take_part();
    publish();
    look_at_beginning_anew();
  }

  void take_part() {
    watch_parent();
    take_word();
    sights_.report(*config_, table_.primary, *pgweir_);
    pgweir_->etcd_works(member_ == nullptr || member_->works());
    if (member_ != nullptr) pgweir_->disk_space(context_.mapping->status().disk_space);
    const std::string_view unfit = unfitness();
    pgweir_->reached(unfit.empty(), unfit);
    const bool stops = word_.stage != ParentWord::Stage::Run || begins_anew_;
    vip_->update({.primary = primary(), .fit = unfit.empty(), .store_down = gate_.store_down()},
                 stops ? std::optional(handover_timeout()) : std::nullopt);
    pgweir_->list_drains(own_drains(table_));
    relay_->update(pgweir_->cluster(), pgweir_->has_quorum(), lease_clock());
    pgweir_->relay(relay_->command(), relay_->replies());
    pgweir_->tick();
  }

  Milliseconds handover_timeout() const { return Milliseconds(config_->wd_handover_timeout); }

  // Why this machine cannot serve clients, or empty.
  std::string_view unfitness() const {
    if (!surroundings_.reached()) return "its network checks fail";
    if (children_are_frozen()) return "its child processes do not respond";
    // A leader finds out by trying, so a restart of its network does not cost it the lead.
    const bool is_unable = vip_->keeper().is_unable() || (lacks_vip_means_ && !pgweir_->leads());
    return is_unable ? "it cannot set the virtual IP" : "";
  }

  bool is_old(std::int64_t beat_ms) const {
    return beat_ms != 0 &&
           monotonic_milliseconds(monotonic_now()) - beat_ms > kFrozenMs + grace_.count();
  }

  // One that stands still carries out no decision: the others must not wait for it, nor its
  // children write.
  void watch_parent() {
    const bool frozen = is_old(board_.parent_beat_ms) && monotonic_now() >= held_until_;
    if (frozen && !std::exchange(stands_aside_, true)) {
      log::warning("watchdog: the main process does not respond; this "
                   "member leaves the cluster until it does");
      pgweir_->leave();
    }
    if (frozen || !stands_aside_ || !pgweir_->left()) return;
    stands_aside_ = false;
    pgweir_->come_back();
  }

  bool children_are_frozen() const {
    bool any = false;
    for (int slot = 0; slot < context_.mapping->children(); ++slot) {
      const shmem::ChildRow& row = context_.mapping->child_row(slot);
      if (row.running() && !is_old(row.busy_at_ms)) return false;
      any = any || row.running();
    }
    return any;
  }

  // What the parent wants.
  void take_word() {
    board_.parent.read(word_);
    pgweir_->applied(word_.applied);
    pgweir_->pause(word_.pause_stamp);
    pgweir_->report_overdue(word_.overdue);
    pgweir_->offer(word_.synchronous);
    pgweir_->report_obstacle(word_.obstacle.view());
    const bool no_clients = word_.stage == ParentWord::Stage::Leave;
    if (no_clients) pgweir_->hand_over();
    if (no_clients && !vip_->keeper().awaits_successor()) pgweir_->leave();
    if (!token_.empty() && !pgweir_->asks(token_))
      answer(false, "no leader made a decision in time");
    if (word_.wish == shmem::NodeWish::None || word_.wish_number == asked_ ||
        word_.wish_number <= said_.wish_answered)
      return;
    asked_ = word_.wish_number;
    token_ = pgweir_->ask(
        {{}, what_of(word_.wish), word_.node, word_.other, std::string(word_.who.view())},
        kWishWithin);
  }

  void decided(const Decision& decision) {
    agreed_ = after(agreed_, decision);
    if (decision.what == What::Refuse) {
      log::warning("watchdog: {}", decision_text(decision));
    } else {
      log::info("watchdog: decision {}: {}", decision.serial, decision_text(decision));
    }
    if (token_.empty() || decision.token != token_) return;
    answer(decision.what != What::Refuse, decision.why);
  }

  void answer(bool accepted, const std::string& why) {
    token_.clear();
    said_.wish_answered = asked_;
    said_.wish_accepted = accepted;
    said_.wish_reason.assign(accepted ? "" : why);
  }

  Outlook outlook() const {
    Outlook made;
    if (config_->wd_remove_shutdown_nodes && member_ != nullptr && pgweir_ != nullptr) {
      const std::set<int>& left = pgweir_->cluster().left;
      made.stopped = static_cast<int>(std::ranges::count_if(
          left, [this](int id) { return id != context_.pgweir_id && is_listed(id, *config_); }));
    }
    for (int id = 0; id < static_cast<int>(config_->backends.size()); ++id) {
      if (config_->backends[static_cast<std::size_t>(id)].port == 0 ||
          agreed_.node(id) != AgreedNode{})
        continue;
      shmem::Observation seen;
      ++made.nodes;
      if (context_.mapping->observations().read(id, seen) && seen.belief == shmem::Belief::Up)
        ++made.nodes_up;
    }
    return made;
  }

  void publish() {
    // Before its first read after an upgrade, a member of a pair would call itself alone.
    const bool has_read = pgweir_ == nullptr || pgweir_->cluster().revision != 0;
    if (!has_read && monotonic_now() < silent_until_) return;
    WatchdogWord next = said_;
    next.self = context_.pgweir_id;
    if (pgweir_ != nullptr) {
      const ClusterState& cluster = pgweir_->cluster();
      next.state = pgweir_->state();
      next.left = pgweir_->left() && !stands_aside_;
      next.known = cluster.revision != 0;
      next.leader = pgweir_->leader();
      next.leads_until_ms = shared_moment(pgweir_->leads_until());
      next.serial = agreed_.serial;
      next.lost = agreed_.lost;
      next.candidate = agreed_.candidate;
      next.known_by_all =
          std::min(agreed_.serial, known_by_all(cluster, pgweir_->settings().agreement));
      next.has_address = vip_->keeper().held();
      next.alone =
          pair_ && (pgweir_->has_lost_quorum() || cluster.member(1 - next.self) == nullptr);
      next.pause_stamp = cluster.pause_stamp;
      next.synchronous = shared_synchronous(cluster, next.self);
      const Member* leader = cluster.member(next.leader);
      next.leaders_obstacle.assign(leader != nullptr ? leader->record.obstacle : "");
      next.drains = peer_drains(table_, cluster, next.self);
      next.other_is_overdue = other_is_overdue(cluster, next.self);
      next.findings = checks_->look(config_->delegate_ip.empty() || vip_->keeper().held() ||
                                        vip_->keeper().is_locked_elsewhere(),
                                    monotonic_now());
      tell_pgweirs(cluster, next);
      for (std::size_t id = 0; id < next.nodes.size(); ++id) {
        const AgreedNode node = agreed_.node(static_cast<int>(id));
        next.nodes[id] = {node.down, node.detached, node.fenced};
      }
    }
    const auto news = [](const WatchdogWord& word) {
      return std::tuple(word.state, word.known, word.left, word.leader, word.leads_until_ms != 0,
                        word.serial, word.known_by_all, word.wish_answered, word.alone,
                        word.pause_stamp, word.synchronous, word.has_address, word.other_is_overdue,
                        word.findings.restarted_member);
    };
    const bool is_news = news(next) != news(published_) || next.drains != published_.drains;
    if (next.alone != published_.alone)
      log::info("watchdog: {}", next.alone
                                    ? "the other member of the pair is absent; this member serves "
                                      "clients, but promotes no standby unless the other is fenced"
                                    : "both members of the pair are present");
    said_ = published_ = next;
    board_.watchdog.publish(next);
    if (is_news) context_.wake_parent();
    if (next.left) stop();
  }

  void tell_pgweirs(const ClusterState& cluster, WatchdogWord& word) {
    using Presence = shmem::PgweirView::Presence;
    for (std::size_t i = 0; i < word.pgweirs.size(); ++i) {
      const int id = static_cast<int>(i);
      shmem::PgweirView& pgweir = word.pgweirs[i];
      const Member* member = cluster.member(id);
      const bool was_there =
          pgweir.presence == Presence::There || pgweir.presence == Presence::Lost;
      pgweir.presence = member != nullptr           ? Presence::There
                        : cluster.left.contains(id) ? Presence::Left
                        : was_there                 ? Presence::Lost
                                                    : Presence::Unknown;
      if (pgweir.presence == Presence::Unknown && id != context_.pgweir_id &&
          witnesses_ != nullptr && i < witnesses_->members().size() && pgweir_->has_quorum()) {
        witnesses_->look();
        if (witnesses_->members()[i] == StoreMember::There) pgweir.presence = Presence::Witness;
      }
      if (member != nullptr) pgweir.priority = member->record.priority;
      pgweir.etcd_down = id == context_.pgweir_id ? member_ != nullptr && !member_->works()
                                                  : member != nullptr && !member->record.etcd_works;
      const auto revoked = cluster.agreed.revoked.find(id);
      pgweir.revoked =
          revoked == cluster.agreed.revoked.end() ? 0 : static_cast<std::uint8_t>(revoked->second);
    }
  }

  process::RoleContext& context_;
  std::shared_ptr<const config::Config> config_;
  shmem::WatchdogBoard& board_;
  EventLoop loop_;
  upgrade::Follower follower_{loop_, context_.upgrade_channel, *this};
  std::optional<Estate> estate_ = inherit(context_.predecessor); // until start() has used it
  security::ServiceCredentials credentials_;
  const bool pair_;
  const Milliseconds grace_; // see LeaseTimes
  WriteGate gate_;
  std::unique_ptr<EtcdMember> member_; // null: the store is somebody else's
  DiskReserve reserve_{member_settings(*config_, context_.pgweir_id).folder};
  std::unique_ptr<EtcdClient> store_;
  std::unique_ptr<StoreProbe> witnesses_; // by pgweir; null: the store is somebody else's
  std::unique_ptr<Participant> pgweir_;
  std::unique_ptr<VipService> vip_; // these three exist with pgweir_
  std::unique_ptr<CommandRelay> relay_;
  std::unique_ptr<ClusterChecks> checks_;
  NodeSights sights_{context_};

  ParentWord word_;
  WatchdogWord said_;
  WatchdogWord published_;
  std::uint64_t asked_ = 0; // number of the parent's wish
  std::string token_;       // under which it lies with the others
  Agreed agreed_;
  shmem::NodeView table_;
  bool lacks_vip_means_ = !vip_obstacle(*config_).empty();
  bool stands_aside_ = false;
  bool stopping_ = false;
  Monotonic held_until_{}; // by an upgrade
  Monotonic silent_until_{};
  std::optional<Monotonic> begins_anew_;
  Surroundings surroundings_{loop_, surroundings_settings(*config_), [this] { turn(); }};
  SignalEvent on_hup_;
  FdEvent on_wake_;
  SignalEvent on_chld_;
  Timer tick_;
  Timer start_;
  Timer tidy_;
  Timer apart_;
};

} // namespace

int watchdog_main(process::RoleContext& context) {
  log::set_process_name("watchdog");
  std::signal(SIGPIPE, SIG_IGN);
  return Watchdog(context).run();
}

} // namespace weir::watchdog
