#include "watchdog/etcd_member/etcd_member.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/random.h"

namespace weir::watchdog {
namespace {

using Kind = MemberStep::Kind;

constexpr Milliseconds kQuestion{1000};
constexpr Milliseconds kChange{5000}; // of the list of members: it needs the others' agreement
constexpr Milliseconds kCheck{1000};
constexpr Milliseconds kLookAgain{500};
constexpr Milliseconds kAlone{3000};   // an election takes no longer
constexpr Milliseconds kSilent{15000}; // then it is frozen

Milliseconds own_limit(const MemberSettings& settings) {
  return kQuestion + settings.grace / 4;
}

std::string why(const HttpAnswer& answer, const EtcdError& error) {
  return answer.end == HttpAnswer::End::Answered ? error.message : answer.problem;
}

} // namespace

Endpoint EtcdMember::peer(int machine) const {
  const MemberMachine& it = settings_.machines.at(static_cast<std::size_t>(machine));
  return {it.host, it.port, secure()};
}
Endpoint EtcdMember::client(int machine) const {
  Endpoint endpoint = peer(machine);
  ++endpoint.port;
  return endpoint;
}
std::string EtcdMember::peer_url(int machine) const {
  return peer(machine).url();
}

std::vector<Endpoint> client_endpoints(const MemberSettings& settings) {
  std::vector<Endpoint> all;
  for (const auto& machine : settings.machines)
    all.push_back({machine.host, machine.port + 1, !settings.authkey.empty()});
  const auto own = all.begin() + settings.machine;
  std::rotate(all.begin(), own, own + 1);
  return all;
}

Status EtcdMember::start() {
  WEIR_TRY(check_member_settings(settings_));
  WEIR_TRY(folder_.prepare());
  if (secure()) WEIR_TRY(make_certificates());
  looking_since_ = monotonic_now();
  tick_.arm(Milliseconds{0});
  return {};
}

command::Command::Running EtcdMember::release() {
  const bool is_in_order = phase_ == Phase::Running && has_worked_ && process_.running();
  return is_in_order ? process_.release() : command::Command::Running{};
}

void EtcdMember::adopt(command::Command::Running process) {
  phase_ = Phase::Running;
  works_ = has_worked_ = true;
  alone_since_ = silent_since_ = monotonic_now();
  process_.adopt(
      std::move(process),
      {.line = {}, .on_line = [this](std::string_view line) { keep_member_line(lines_, line); }},
      [this](const command::Outcome& outcome) { ended(outcome); });
}

Status EtcdMember::make_certificates() {
  auto authority = Authority::derive(settings_.authkey);
  if (!authority) return fail(std::move(authority).error());
  std::vector<std::string> names{
      settings_.machines[static_cast<std::size_t>(settings_.machine)].host};
  for (const char* own : {"localhost", "127.0.0.1", "::1"}) {
    if (names.front() != own) names.emplace_back(own);
  }
  const auto machine = authority->sign(names);
  if (!machine) return fail(machine.error());
  auto own = authority->sign({});
  if (!own) return fail(std::move(own).error());
  credentials_ = *std::move(own);
  auto context = client_context(credentials_);
  if (!context) return fail(std::move(context).error());
  http_.use_tls(*std::move(context), false);
  of_machine_ = *machine;
  return {};
}

// Not at the start: with a full disk this pgweir can still use the members of the others.
Status EtcdMember::write_files(const MemberName& name) const {
  WEIR_TRY(folder_.write_identity(name.text(), peer_url(settings_.machine)));
  return secure() ? folder_.write_certificates(of_machine_) : Status();
}

// --- looking at the others

void EtcdMember::ask(const Endpoint& endpoint, std::string path, std::string body,
                     Milliseconds limit, HttpClient::Done take) {
  http_.call(endpoint, {std::move(path), std::move(body), {}, limit},
             [this, round = round_, take = std::move(take)](HttpAnswer answer) {
               if (round == round_) take(std::move(answer));
             });
}

void EtcdMember::look() {
  ++round_;
  sights_.clear();
  own_.reset();
  answers_due_ = 0;
  for (int machine = 0; machine < static_cast<int>(settings_.machines.size()); ++machine) {
    if (machine == settings_.machine && phase_ != Phase::Running) continue;
    ++answers_due_;
    // A longer wait for another machine would delay every start while that one is off.
    const Milliseconds limit = machine == settings_.machine ? own_limit(settings_) : kQuestion;
    ask(peer(machine), "/members", {}, limit,
        [this, machine](const HttpAnswer& answer) { see(machine, answer); });
  }
  if (answers_due_ == 0) decide();
}

void EtcdMember::see(int machine, const HttpAnswer& answer) {
  Sight sight{machine, answer.cluster, {}, false};
  if (answer.problem.find("TLS") != std::string::npos && !std::exchange(told_of_key_, true)) {
    log::warning("watchdog: {} {}; check that wd_authkey is the same on all members",
                 peer_url(machine), answer.problem);
  }
  if (machine == settings_.machine)
    knows_nobody_ = answer.status == 200 && answer.body.starts_with("null");
  auto members = read_peer_list(answer.body);
  if (answer.status != 200 || !members || answer.cluster.empty()) return saw({});
  sight.members = *std::move(members);
  if (machine == settings_.machine || !sight.has_worked()) return saw(std::move(sight));
  ask(client(machine), "/v3/maintenance/status", "{}", kQuestion,
      [this, sight = std::move(sight)](const HttpAnswer& status) mutable {
        const auto told = read_answer(status.status, status.body);
        sight.works = told && told->leader != 0;
        saw(std::move(sight));
      });
}

void EtcdMember::saw(Sight sight) {
  if (!sight.cluster.empty()) {
    if (sight.machine == settings_.machine)
      own_ = std::move(sight);
    else
      sights_.push_back(std::move(sight));
  }
  if (--answers_due_ == 0) decide();
}

void EtcdMember::decide() {
  const Monotonic now = monotonic_now();
  if (phase_ == Phase::Running) {
    if (own_) silent_since_ = now;
    if (now - silent_since_ >= kSilent + settings_.grace) {
      if (knows_nobody_) {
        say("the local etcd data lists no members, as after an "
            "interrupted first start; moving it to data.old");
        return move_aside();
      }
      say("the local etcd does not respond; restarting it");
      return process_.stop();
    }
    if (!own_) return tick_.arm(kCheck);
  }
  MemberSituation situation;
  situation.machine = settings_.machine;
  for (int i = 0; i < static_cast<int>(settings_.machines.size()); ++i)
    situation.peer_urls.push_back(peer_url(i));
  situation.has_data = folder_.has_data();
  situation.own = std::move(own_);
  situation.others = std::move(sights_);
  situation.looked = std::chrono::duration_cast<Milliseconds>(now - looking_since_);
  MemberStep step = plan_member(situation);
  switch (step.kind) {
  case Kind::Wait: return tick_.arm(phase_ == Phase::Running ? kCheck : kLookAgain);
  case Kind::Start: {
    if (const std::string was = folder_.url(); !was.empty() && was != peer_url(settings_.machine)) {
      say(fmt::format(
              "the address of the local etcd has changed from {}; rejoining the etcd cluster", was),
          false);
      return move_aside();
    }
    // The list is not heeded where there are data. Should etcd not find them after all, it must not
    // found a cluster of one.
    const auto name = parse_member_name(folder_.name())
                          .value_or(MemberName{settings_.machine, {settings_.machine, "0"}});
    return launch(name, all_machines(name.token), true);
  }
  case Kind::Found: {
    const ClusterToken token{settings_.machine, fmt::format("{:08x}", secure_random_u32())};
    say("creating a new etcd cluster with the other members", false);
    return found(token, all_machines(token), false);
  }
  case Kind::Follow: return found(step.token, std::move(step.members), false);
  case Kind::Rejoin: return rejoin(std::move(step));
  case Kind::MoveAside:
    say("the local etcd data belongs to a cluster that the "
        "other members have left; moving it to data.old");
    return move_aside();
  }
}

std::vector<ListedMember> EtcdMember::all_machines(const ClusterToken& token) const {
  std::vector<ListedMember> all;
  for (int i = 0; i < static_cast<int>(settings_.machines.size()); ++i)
    all.push_back({0, MemberName{i, token}.text(), {peer_url(i)}, {}});
  return all;
}

// A member without data begins in an empty folder: there may be what was left of one that hardly
// began.
void EtcdMember::found(const ClusterToken& token, std::vector<ListedMember> cluster,
                       bool existing) {
  if (const Status moved = folder_.move_data_aside(); !moved)
    return pause(moved.error().one_line());
  launch({settings_.machine, token}, std::move(cluster), existing);
}

// --- joining a cluster that works

void EtcdMember::rejoin(MemberStep step) {
  if (step.stale.empty()) return add(step);
  const std::uint64_t id = step.stale.back();
  step.stale.pop_back();
  const Endpoint through = client(step.through);
  ask(through, "/v3/cluster/member/remove", fmt::format(R"({{"ID":"{}"}})", id), kChange,
      [this, step = std::move(step)](const HttpAnswer& answer) mutable {
        const auto told = read_answer(answer.status, answer.body);
        if (!told)
          return pause("could not remove the local etcd from the member list, will retry: " +
                       why(answer, told.error()));
        rejoin(std::move(step));
      });
}

void EtcdMember::add(const MemberStep& step) {
  const std::string body = fmt::format(R"({{"peerURLs":["{}"]}})", peer_url(settings_.machine));
  ask(client(step.through), "/v3/cluster/member/add", body, kChange,
      [this, token = step.token](const HttpAnswer& answer) {
        auto told = read_answer(answer.status, answer.body);
        if (!told)
          return pause("could not add the local etcd to the member list, will retry: " +
                       why(answer, told.error()));
        say("the local etcd is rejoining the cluster", false);
        found(token, std::move(told->members), true);
      });
}

void EtcdMember::drop_unlisted() {
  if (!works_) return;
  http_.call(client(settings_.machine), {"/v3/cluster/member/list", "{}"},
             [this](const HttpAnswer& answer) {
               const auto told = read_answer(answer.status, answer.body);
               if (!told) return;
               for (const ListedMember& member : told->members) {
                 if (!member.peer_urls.empty() && !is_configured(member))
                   drop_if_silent(member.id, member.peer_urls.front());
               }
             });
}

void EtcdMember::leave_lead_to_another() {
  if (works_ && !lead_transfer_.running()) lead_transfer_.start(endpoints(), [] {});
}

bool EtcdMember::is_configured(const ListedMember& member) const {
  for (int i = 0; i < static_cast<int>(settings_.machines.size()); ++i) {
    if (std::ranges::find(member.peer_urls, peer_url(i)) != member.peer_urls.end()) return true;
  }
  return false;
}

void EtcdMember::drop_if_silent(std::uint64_t id, const std::string& url) {
  const auto endpoint = parse_endpoint(url);
  if (!endpoint) return;
  http_.call(*endpoint, {"/members"}, [this, id, url](const HttpAnswer& answer) {
    if (answer.end == HttpAnswer::End::Answered || !works_) return;
    log::info(
        "watchdog: removing the etcd member at {}, which is not configured and does not respond",
        url);
    http_.call(client(settings_.machine),
               {"/v3/cluster/member/remove", fmt::format(R"({{"ID":"{}"}})", id)},
               [](const HttpAnswer&) {});
  });
}

// --- the process

void EtcdMember::launch(const MemberName& name, std::vector<ListedMember> cluster, bool existing) {
  if (const Status written = write_files(name); !written) return pause(written.error().one_line());
  const MemberMachine& own = settings_.machines[static_cast<std::size_t>(settings_.machine)];
  MemberLaunch launch;
  launch.program = settings_.program;
  launch.name = name.text();
  launch.data_folder = folder_.data_path();
  launch.tls_folder = secure() ? folder_.tls_path() : "";
  launch.listen_address = member_listen_address(settings_);
  launch.peer_url = peer_url(settings_.machine);
  launch.client_url = client(settings_.machine).url();
  launch.peer_port = own.port;
  launch.client_port = own.port + 1;
  launch.cluster = std::move(cluster);
  launch.token = name.token.text();
  launch.existing = existing;
  ++round_;
  has_worked_ = false;
  phase_ = Phase::Running;
  alone_since_ = silent_since_ = monotonic_now();
  run(launch);
  if (phase_ == Phase::Running) tick_.arm(kLookAgain);
}

// Queries the version at each start, because the package can be upgraded while pgweir runs.
// Calls ended() once, when etcd has ended or could not be started; that can be before this returns.
void EtcdMember::run(const MemberLaunch& launch) {
  lines_.clear();
  process_.run({version_command(launch.program)}, [this, launch](const command::Outcome& probe) {
    if (probe.exit_code < 0) return ended(probe);
    // A program that cannot print its version is started anyway, so that its complaint is logged.
    process_.run({.line = member_command(launch, parse_etcd_version(probe.output)),
                  .on_line = [this](std::string_view line) { keep_member_line(lines_, line); }},
                 [this](const command::Outcome& outcome) { ended(outcome); });
  });
}

void EtcdMember::check() {
  // etcd would go on writing to deleted files, and forget its votes at the next start.
  if (has_worked_ && folder_.data_was_removed()) {
    say(fmt::format("{} was removed; restarting the local etcd, which will rejoin the cluster",
                    folder_.data_path()));
    return move_aside();
  }
  ask(client(settings_.machine), "/v3/maintenance/status", "{}", own_limit(settings_),
      [this](const HttpAnswer& answer) { checked(answer); });
}

void EtcdMember::checked(const HttpAnswer& answer) {
  const auto told = read_answer(answer.status, answer.body);
  const bool works = told && told->leader != 0;
  const Monotonic now = monotonic_now();
  if (std::exchange(works_, works) != works)
    say(works ? "the local etcd has a quorum"
              : "the local etcd has lost its quorum; check the other members and the network",
        !works);
  if (works) {
    has_worked_ = true;
    backoff_ = {};
    alone_since_ = silent_since_ = looking_since_ = now;
  }
  if (now - alone_since_ >= kAlone) return look();
  tick_.arm(has_worked_ ? kCheck : kLookAgain);
}

void EtcdMember::ended(const command::Outcome& outcome) {
  works_ = false;
  ++round_;
  tick_.disarm();
  if (phase_ == Phase::Stopping) {
    phase_ = Phase::Idle;
    state_ = "stopped";
    if (const auto then = std::exchange(stopped_, nullptr)) then();
    return;
  }
  looking_since_ = monotonic_now();
  if (phase_ == Phase::MovingAside) return begin_anew();
  const MemberEnd end = judge_member_end(outcome.exit_code, lines_, has_worked_);
  if (end.cause == MemberEnd::Cause::Removed || end.cause == MemberEnd::Cause::Damaged) {
    say(end.text + "; moving its data to data.old and rejoining the cluster");
    return begin_anew();
  }
  pause(end.cause == MemberEnd::Cause::Other ? fmt::format("{} (it {})", end.text, outcome.problem)
                                             : end.text,
        end.cause);
}

void EtcdMember::move_aside() {
  phase_ = Phase::MovingAside;
  if (process_.running()) return process_.stop();
  begin_anew();
}

void EtcdMember::begin_anew() {
  const Status moved = folder_.move_data_aside();
  pause(moved ? "" : moved.error().one_line());
}

void EtcdMember::pause(const std::string& why, MemberEnd::Cause cause) {
  if (!why.empty()) say(why);
  phase_ = Phase::Idle;
  backoff_ = restart_pause(backoff_, cause);
  tick_.arm(backoff_);
}

void EtcdMember::stop(std::function<void()> done) {
  ++round_;
  tick_.disarm();
  const bool may_lead = std::exchange(works_, false);
  if (!process_.running()) {
    phase_ = Phase::Idle;
    return loop_.defer(std::move(done));
  }
  phase_ = Phase::Stopping;
  stopped_ = std::move(done);
  // After SIGTERM etcd waits several seconds for a successor or a quorum that may not come. Killing
  // it loses nothing, because it syncs its log before it acknowledges a write.
  if (!may_lead) return process_.stop();
  lead_transfer_.start(endpoints(), [this] { process_.stop(); });
}

void EtcdMember::say(std::string state, bool warn) {
  if (state == state_) return;
  state_ = std::move(state);
  warn ? log::warning("watchdog: {}", state_) : log::info("watchdog: {}", state_);
}

} // namespace weir::watchdog
