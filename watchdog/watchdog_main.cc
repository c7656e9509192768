#include "watchdog/watchdog_main.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <algorithm>
#include <csignal>
#include <ctime>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>
#include <sstream>
#include <utility>

#include "common/base/log.h"
#include "common/base/random.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/diff.h"
#include "common/config/loader.h"
#include "common/config/log_settings.h"
#include "common/shmem/mapping.h"
#include "watchdog/escalation.h"
#include "watchdog/settings.h"
#include "watchdog/store_probe.h"
#include "watchdog/surroundings.h"
#include "watchdog/vip.h"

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

// Runs on while the machine is suspended, which the monotonic clock does not.
Monotonic lease_clock() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return Monotonic(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

// The same moment by the clock that everybody else uses; {} stays {}.
Monotonic by_monotonic_clock(Monotonic time) {
  return time == Monotonic{} ? time : monotonic_now() + (time - lease_clock());
}
std::int64_t shared_moment(Monotonic time) {
  return time == Monotonic{} ? 0 : monotonic_milliseconds(by_monotonic_clock(time));
}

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

class Watchdog {
public:
  explicit Watchdog(process::RoleContext& context)
      : context_(context), config_(context.config), board_(context.mapping->watchdog()),
        started_(lease_clock()),
        escalation_(loop_, config_->wd_escalation_command, config_->wd_de_escalation_command) {}

  int run() {
    log::configure(config::log_settings(*config_));
    on_wake_.watch_read(loop_, context_.wakes->at(process::RoleContext::kWatchdogWake).fd(),
                        [this] {
                          context_.wakes->at(process::RoleContext::kWatchdogWake).drain();
                          turn();
                        });
    on_chld_.watch(loop_, SIGCHLD, [] {
      while (::waitpid(0, nullptr, WNOHANG) > 0) {
      }
    });
    on_hup_.watch(loop_, SIGHUP, [this] { reload(); });
    surroundings_ =
        std::make_unique<Surroundings>(loop_, surroundings_settings(*config_), [this] { turn(); });
    tick_.set(loop_, [this] { turn(); });
    start_.set(loop_, [this] { start(); });
    tidy_.set(loop_, [this] {
      tidy_.arm(kTidy);
      if (member_ != nullptr && pgweir_ != nullptr && pgweir_->leads()) member_->drop_unlisted();
    });
    tidy_.arm(kTidy);
    apart_.set(loop_, [this] {
      apart_.arm(kApart);
      if (member_ != nullptr && pgweir_ != nullptr && pgweir_->may_hold_address())
        member_->leave_lead_to_another();
    });
    apart_.arm(kApart);
    if (context_.mapping->status().config_generation.load() != context_.config_generation) reload();
    surroundings_->start();
    start();
    turn();
    loop_.run();
    return 0;
  }

private:
  // The nodes may be others now. For another list of pgweirs this process starts anew, with its
  // member of the store.
  void reload() {
    const config::LoadOutcome outcome = config::reload(*config_);
    // the parent tells
    if (outcome.config == nullptr || !is_listed(context_.pgweir_id, *outcome.config)) return;
    const bool same = outcome.config->pgweirs == config_->pgweirs;
    config_ = std::make_shared<const config::Config>(
        config::keep_startup_parameters(*config_, *outcome.config));
    log::configure(config::log_settings(*config_));
    if (same) return;
    log::info("watchdog: there are other pgweirs now: it starts anew");
    begins_anew_ = monotonic_now();
    if (pgweir_ != nullptr) pgweir_->hand_over();
  }

  // Once another may lead, or after a moment.
  void look_at_beginning_anew() {
    if (!begins_anew_ || stopping_) return;
    const bool leads = pgweir_ != nullptr && pgweir_->cluster().leader &&
                       pgweir_->cluster().leader->member == context_.pgweir_id;
    if ((leads || uses_address_ || releasing_) && monotonic_now() - *begins_anew_ < kHandsOver)
      return;
    stopping_ = true;
    if (member_ != nullptr)
      member_->stop([this] { loop_.stop(); });
    else
      loop_.stop();
  }

  // What is wrong with the configuration of the store is said, and tried again: queries flow
  // meanwhile.
  void start() {
    const Status begun = config_->wd_etcd == "external" ? use_external() : use_managed();
    if (begun) return;
    log::error("the watchdog cannot use its store: {}", begun.error().one_line());
    member_.reset();
    start_.arm(kStartAgain);
  }

  Status use_managed() {
    member_ = std::make_unique<EtcdMember>(loop_, member_settings(*config_, context_.pgweir_id));
    WEIR_TRY(member_->start());
    EtcdClientSettings settings;
    settings.endpoints = member_->endpoints();
    settings.credentials = member_->credentials();
    settings.any_cluster = true;
    std::vector<StorePlace> places;
    for (const config::PgweirConfig& pgweir : config_->pgweirs)
      places.push_back({pgweir.hostname, static_cast<int>(pgweir.wd_port)});
    witnesses_ = std::make_unique<StoreProbe>(loop_, std::move(places), kWitnessLook);
    return join(std::move(settings));
  }

  Status use_external() {
    Credentials texts;
    const std::pair<const std::string*, std::string*> files[] = {
        {&config_->wd_etcd_ca_file, &texts.authority},
        {&config_->wd_etcd_cert_file, &texts.certificate},
        {&config_->wd_etcd_key_file, &texts.key}};
    for (const auto& [name, text] : files) {
      if (name->empty()) continue;
      std::ifstream file(config_->resolve_path(*name));
      text->assign(std::istreambuf_iterator<char>(file), {});
      if (text->empty())
        return fail(make_error(sqlstate::kInvalidParameterValue,
                               fmt::format("cannot read \"{}\"", config_->resolve_path(*name))));
    }
    auto settings = external_store(*config_, std::move(texts));
    if (!settings) return fail(settings.error());
    return join(*std::move(settings));
  }

  Status join(EtcdClientSettings settings) {
    std::vector<StorePlace> places;
    for (const Endpoint& endpoint : settings.endpoints)
      places.push_back({endpoint.host, endpoint.port});
    auto store = EtcdClient::make(loop_, std::move(settings));
    if (!store) return fail(store.error());
    probe_ = std::make_unique<StoreProbe>(loop_, std::move(places));
    store_ = *std::move(store);
    ParticipantSettings own = participant_settings(*config_, context_.pgweir_id,
                                                   fmt::format("{:x}", secure_random_u64()));
    own.times.address_life = Vip::kOutlives;
    pgweir_ = std::make_unique<Participant>(
        *store_, std::move(own),
        Participant::Owner{&lease_clock, [this](const Decision& decision) { decided(decision); },
                           [this](const Agreed& agreed) { agreed_ = agreed; },
                           [](const std::string& text) { log::info("{}", text); }});
    if (!config_->delegate_ip.empty())
      vip_ = std::make_unique<Vip>(loop_, vip_settings(*config_), [this] { turn(); });
    return {};
  }

  void turn() {
    tick_.arm(kTurn);
    if (pgweir_ != nullptr) {
      watch_parent();
      take_word();
      see_nodes();
      pgweir_->reached(surroundings_->reached() && !children_are_frozen() &&
                       (vip_ == nullptr || !vip_->is_unable()));
      pgweir_->tick();
      use_address();
    }
    let_through();
    publish();
    look_at_beginning_anew();
  }

  static bool is_old(std::int64_t beat_ms) {
    return beat_ms != 0 && monotonic_milliseconds(monotonic_now()) - beat_ms > kFrozenMs;
  }

  // One that stands still carries out no decision: the others must not wait for it, nor its
  // children write.
  void watch_parent() {
    const bool frozen = is_old(board_.parent_beat_ms);
    if (frozen && !std::exchange(stands_aside_, true)) {
      log::warning("watchdog: the main process shows no sign of life: this pgweir stands aside");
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
    if (word_.stage != ParentWord::Stage::Run) pgweir_->hand_over();
    if (word_.stage == ParentWord::Stage::Leave) pgweir_->leave();
    if (!token_.empty() && !pgweir_->asks(token_)) answer(false, "nobody has decided in time");
    if (word_.wish == shmem::NodeWish::None || word_.wish_number == asked_ ||
        word_.wish_number <= said_.wish_answered)
      return;
    asked_ = word_.wish_number;
    token_ = pgweir_->ask(
        {{}, what_of(word_.wish), word_.node, word_.other, std::string(word_.who.view())},
        kWishWithin);
  }

  void see_nodes() {
    const Monotonic now = monotonic_now();
    std::vector<NodeSight> nodes(config_->backends.size());
    down_since_.resize(nodes.size());
    for (std::size_t id = 0; id < nodes.size(); ++id) {
      shmem::Observation seen;
      if (config_->backends[id].port == 0 ||
          !context_.mapping->observations().read(static_cast<int>(id), seen))
        continue;
      const bool down = seen.belief == shmem::Belief::Down;
      nodes[id].seen = down                               ? Seen::Down
                       : seen.belief == shmem::Belief::Up ? Seen::Up
                                                          : Seen::Unknown;
      if (!down)
        down_since_[id].reset();
      else if (!down_since_[id])
        down_since_[id] = now;
      // Each further check that fails is a further report.
      const auto period = std::chrono::seconds(
          std::max<std::int64_t>(1, config_->backends[id].health_check_period));
      if (down && config_->allow_multiple_failover_requests_from_node)
        nodes[id].reports =
            1 + static_cast<int>(std::min<std::int64_t>(100, (now - *down_since_[id]) / period));
    }
    if (context_.mapping->node_table().epoch() != table_.epoch)
      context_.mapping->node_table().read(table_);
    if (table_.primary >= 0) primary_ = table_.primary;
    pgweir_->see(std::move(nodes), primary_);
    // Who sees a node otherwise than others looks again now.
    const std::vector<int> now_disputed = disputed(pgweir_->cluster(), context_.pgweir_id);
    if (now_disputed == disputed_) return;
    disputed_ = now_disputed;
    for (const int node : disputed_) context_.mapping->looks().add(node);
    if (!disputed_.empty()) context_.wakes->at(process::RoleContext::kHealthWake).notify();
  }

  void use_address() {
    const bool may = pgweir_->may_hold_address();
    if (vip_ == nullptr) return escalation_.follow(may);
    escalation_.follow(vip_->held());
    if (may && !releasing_) {
      pgweir_->use_address(true);
      uses_address_ = true;
      vip_->hold(by_monotonic_clock(pgweir_->leads_until()));
    } else if (!may && uses_address_ && !releasing_) {
      releasing_ = true;
      vip_->release([this] {
        releasing_ = uses_address_ = false;
        pgweir_->use_address(false);
        turn();
      });
    }
  }

  void decided(const Decision& decision) {
    agreed_ = after(agreed_, decision);
    if (decision.what == What::Refuse) {
      log::warning("watchdog: a wish for node {} was refused: {}", decision.node, decision.why);
    } else {
      log::info("watchdog: decision {}: {} node {}{}", decision.serial, enum_name(decision.what),
                decision.node,
                decision.other >= 0 ? fmt::format(" in place of node {}", decision.other) : "");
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
    if (probe_ != nullptr) made.members = probe_->members();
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

  // Behind in_touch_until_ms the children do what `passage` says, whether this process runs or not.
  void let_through() {
    const Monotonic until = pgweir_ != nullptr ? pgweir_->in_touch_until() : Monotonic{};
    const Monotonic now = lease_clock();
    if (until > now) last_touch_ = until;
    const auto lost =
        std::chrono::duration_cast<Milliseconds>(now - std::max(last_touch_, started_));
    if (until > now) {
      if (probe_ != nullptr && probed_) probe_->forget();
      probed_ = false;
    } else if (probe_ != nullptr) {
      probed_ = true;
      probe_->look();
    }
    const Passage next =
        until > now ? Passage::Held : passage(isolation_mode(*config_), lost, outlook());
    // a store that comes back needs a moment, which is no error either
    if (next == Passage::All) last_touch_ = now;
    const bool changed = board_.passage.exchange(next) != next;
    const std::int64_t moment = until > now ? shared_moment(until) : 1;
    const bool came_or_went = (moment == 1) != (board_.in_touch_until_ms.exchange(moment) <= 1);
    if (!changed && !came_or_went) return;
    if (until <= now)
      log::warning("this pgweir is out of touch with the others: {}",
                   next == Passage::All     ? "their store is down everywhere, so all goes on"
                   : next == Passage::Held  ? "writes wait"
                   : next == Passage::Reads ? "only reads are let through"
                                            : "nothing is let through");
    else
      log::info("this pgweir is in touch with the others");
    for (std::size_t i = process::RoleContext::kFirstChildWake; i < context_.wakes->size(); ++i)
      (*context_.wakes)[i].notify();
  }

  void publish() {
    WatchdogWord next = said_;
    next.self = context_.pgweir_id;
    if (pgweir_ != nullptr) {
      const ClusterState& cluster = pgweir_->cluster();
      next.state = pgweir_->state();
      next.left = pgweir_->left() && !stands_aside_;
      next.known = cluster.revision != 0;
      next.leader = cluster.leader ? cluster.leader->member : -1;
      next.leads_until_ms = shared_moment(pgweir_->leads_until());
      next.serial = agreed_.serial;
      next.lost = agreed_.lost;
      next.candidate = agreed_.candidate;
      next.known_by_all = agreed_.serial;
      for (const auto& [id, member] : cluster.members)
        next.known_by_all = std::min(next.known_by_all, member.record.knows);
      next.has_address = vip_ != nullptr ? vip_->held() : pgweir_->may_hold_address();
      tell_pgweirs(cluster, next);
      for (std::size_t id = 0; id < next.nodes.size(); ++id) {
        const AgreedNode node = agreed_.node(static_cast<int>(id));
        next.nodes[id] = {node.down, node.detached, node.fenced};
      }
    }
    const auto news = [](const WatchdogWord& word) {
      return std::tuple(word.state, word.known, word.left, word.leader, word.leads_until_ms != 0,
                        word.serial, word.known_by_all, word.wish_answered);
    };
    const bool is_news = news(next) != news(published_);
    said_ = published_ = next;
    board_.watchdog.publish(next);
    if (is_news) context_.wakes->at(process::RoleContext::kParentWake).notify();
    if (next.left && !std::exchange(stopping_, true) && member_ != nullptr)
      member_->stop([this] { loop_.stop(); });
    else if (next.left && member_ == nullptr)
      loop_.stop();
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
      const auto revoked = cluster.agreed.revoked.find(id);
      pgweir.revoked =
          revoked == cluster.agreed.revoked.end() ? 0 : static_cast<std::uint8_t>(revoked->second);
    }
  }

  process::RoleContext& context_;
  std::shared_ptr<const config::Config> config_;
  shmem::WatchdogBoard& board_;
  EventLoop loop_;
  const Monotonic started_;
  std::unique_ptr<EtcdMember> member_; // null: the store is somebody else's
  std::unique_ptr<EtcdClient> store_;
  std::unique_ptr<StoreProbe> probe_;
  std::unique_ptr<StoreProbe> witnesses_; // by pgweir; null: the store is somebody else's
  std::unique_ptr<Participant> pgweir_;
  std::unique_ptr<Vip> vip_; // null: there is no address
  Escalation escalation_;

  ParentWord word_;
  WatchdogWord said_;
  WatchdogWord published_;
  std::uint64_t asked_ = 0; // number of the parent's wish
  std::string token_;       // under which it lies with the others
  Agreed agreed_;
  shmem::NodeView table_;
  int primary_ = -1; // the last one that was known
  std::vector<std::optional<Monotonic>> down_since_;
  std::vector<int> disputed_;
  Monotonic last_touch_{};
  bool probed_ = false;
  bool uses_address_ = false;
  bool releasing_ = false;
  bool stands_aside_ = false;
  bool stopping_ = false;
  std::optional<Monotonic> begins_anew_;
  std::unique_ptr<Surroundings> surroundings_;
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

Result<int> read_own_id(const config::Config& config) {
  const std::string path = config.resolve_path("pgpool_node_id");
  std::ifstream file(path);
  if (!file)
    return fail(make_fatal(
        sqlstate::kInvalidParameterValue,
        fmt::format(
            "cannot read \"{}\": use_watchdog needs it, with this pgweir's number in the list hostname0, hostname1, ...",
            path)));
  std::string text;
  std::getline(file, text);
  return own_id(text, config);
}

bool is_listed(int id, const config::Config& config) {
  return own_id(std::to_string(id), config).has_value();
}

} // namespace weir::watchdog
