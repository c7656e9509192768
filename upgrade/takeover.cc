#include "upgrade/takeover.h"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <ranges>

#include "common/base/log.h"
#include "common/base/version.h"
#include "upgrade/child_upgrade.h"
#include "upgrade/program.h"
#include "upgrade/shared_state.h"

namespace weir::upgrade {
namespace {

using Kind = Member::Kind;
using Purpose = Generation::Purpose;

constexpr Milliseconds kPoll{1};
constexpr Milliseconds kStartLimit{5000};
constexpr Milliseconds kMoveLimit{15'000};

std::vector<std::uint32_t> clients_of_children(const Generation& generation) {
  std::vector<std::uint32_t> clients;
  for (const Member& member : generation.members) {
    if (member.kind == Kind::Child) clients.push_back(member.connections);
  }
  return clients;
}

} // namespace

// The largest goes first, each to the child that has the fewest clients so far.
std::vector<std::size_t> assign_children(const std::vector<std::uint32_t>& clients,
                                         std::size_t children) {
  auto order = std::views::iota(std::size_t{0}, clients.size()) | std::ranges::to<std::vector>();
  std::ranges::stable_sort(order, std::greater(), [&](std::size_t old) { return clients[old]; });
  std::vector<std::uint64_t> loads(children);
  std::vector<std::size_t> assigned(clients.size());
  for (const std::size_t old : order) {
    const auto least = std::ranges::min_element(loads);
    *least += clients[old];
    assigned[old] = static_cast<std::size_t>(least - loads.begin());
  }
  return assigned;
}

Status check_capacity(const Generation& generation, std::int64_t children, std::int64_t capacity) {
  const std::vector<std::uint32_t> clients = clients_of_children(generation);
  std::vector<std::int64_t> loads(static_cast<std::size_t>(children));
  for (const auto [count, child] : std::views::zip(clients, assign_children(clients, loads.size())))
    loads[child] += count;
  const std::int64_t most = std::ranges::max(loads);
  if (most <= capacity || std::ranges::contains(clients, most)) return {};
  return invalid_setting(fmt::format("with num_init_children = {}, a child would get {} clients, "
                                     "but its file descriptors are enough for {}",
                                     children, most, capacity));
}

void Takeover::start(EventLoop& loop, Host& host, RelayRoster& relays) {
  host_ = &host;
  relays_ = &relays;
  deadline_ = monotonic_now() + kStartLimit;
  poll_.set(loop, [this] {
    poll_.arm(kPoll);
    is_moving_ ? await_moves() : await_start();
  });
  poll_.arm(kPoll);
}

void Takeover::close_descriptors() {
  for (const Member& member : generation_.members) ::close(member.channel);
  ::close(generation_.old_program);
  leaving_.clear();
  command_ = {};
}

void Takeover::fail(std::string_view why) {
  std::string cause(why);
  if (generation_.purpose == Purpose::Upgrade) {
    log::warning("upgrade: returning to the old program: {}", why);
    generation_.purpose = Purpose::Return;
    generation_.failure = why;
    cause = execute(generation_.old_program, generation_, command_).message;
  }
  const std::string text =
      fmt::format("upgrade failed: {}; pgweir has stopped, because the old program could not "
                  "start again either: {}",
                  generation_.failure, cause);
  log::error("{}", text);
  command_.send(Word::Failed, text);
  ::_exit(1);
}

void Takeover::await_start() {
  const std::string missing = host_->has_children()
                                  ? missing_nodes(generation_.shared.nodes, host_->nodes())
                                  : "the new program's child processes do not start";
  if (!missing.empty() && monotonic_now() < deadline_) return;
  // The old program has nothing to return to, and neither has one that has begun a failover.
  const bool may_return = generation_.purpose == Purpose::Upgrade && !host_->is_changing_nodes();
  if (!missing.empty() && may_return) {
    host_->kill_processes(true);
    fail(missing);
  }
  order_moves();
}

void Takeover::order_moves() {
  std::vector<Forked> children = host_->processes();
  std::erase_if(children, [](const Forked& one) { return one.kind != Kind::Child; });
  if (children.empty()) return; // the supervisor starts them again
  log::info("upgrade: taking over the clients");
  is_moving_ = true;
  deadline_ = monotonic_now() + kMoveLimit;
  since_ = epoch_seconds(wall_now());
  ::close(std::exchange(generation_.old_program, -1));
  const auto assigned = assign_children(clients_of_children(generation_), children.size());
  auto successor = assigned.begin();
  for (Member& member : std::exchange(generation_.members, {})) {
    if (member.kind == Kind::Watchdog || member.kind == Kind::Budget) {
      leaving_.push_back({member.kind, member.pid, Channel(UniqueFd(member.channel))});
      leaving_.back().channel.send(Word::Leave);
      continue;
    }
    if (member.kind == Kind::Child) {
      const Channel& next = *children[*successor++].channel;
      Channel old(UniqueFd(member.channel));
      const auto ends = Channel::pair();
      const bool is_ordered =
          ends && next.send(Word::Adopt, {}, std::array{ends->first.fd()}) &&
          old.send(Word::Leave, encoded(LeaveOrder{since_}), std::array{ends->second.fd()});
      if (!is_ordered) {
        log::error("upgrade: the clients of old child process {} are lost", member.pid);
        if (!old.receive() && !old.ended()) ::kill(member.pid, SIGKILL);
        continue;
      }
      clients_ += std::exchange(member.connections, 0);
      member.release = generation_.release;
      member.since = since_;
      old.release().release();
    }
    relays_->add(std::move(member));
  }
}

void Takeover::await_moves() {
  const bool is_late = monotonic_now() >= deadline_;
  for (std::size_t i = leaving_.size(); i-- > 0;) {
    Role& role = leaving_[i];
    std::optional<Packet> state = role.channel.receive();
    const bool has_left = state ? state->word == Word::State : role.channel.ended();
    if (!has_left && !is_late) continue;
    if (!has_left) ::kill(role.pid, SIGKILL);
    const Kind kind = role.kind;
    leaving_.erase(leaving_.begin() + static_cast<std::ptrdiff_t>(i));
    host_->start(kind, has_left && state ? &*state : nullptr);
  }
  std::vector<Forked> children = host_->processes();
  std::erase_if(children, [](const Forked& one) { return one.kind != Kind::Child; });
  const bool have_arrived = roll_call_.poll(children);
  if (is_late && !have_arrived) {
    log::error("upgrade: some clients are lost after {} s of waiting for {}",
               kMoveLimit.count() / 1000, roll_call_.obstacles());
    relays_->kill_silent(since_);
    if (generation_.failure.empty()) generation_.failure = "some clients are lost; see the log";
  }
  if ((have_arrived && leaving_.empty()) || is_late) finish();
}

void Takeover::finish() {
  poll_.disarm();
  for (const Forked& process : host_->processes()) process.channel->send(Word::Resume);
  const auto held = std::chrono::ceil<Milliseconds>(monotonic_now() - generation_.held_since);
  const bool has_failed = !generation_.failure.empty();
  std::string text = fmt::format("upgraded from {} to {}; the pause was {} ms (clients: {})",
                                 generation_.release, release_version(), held.count(), clients_);
  if (has_failed) text += ", but " + generation_.failure;
  if (generation_.purpose == Purpose::Return)
    text = "upgrade failed, and the old program goes on: " + generation_.failure;
  has_failed ? log::warning("{}", text) : log::info("{}", text);
  host_->on_taken_over();
  command_.send(has_failed ? Word::Failed : Word::Done, text);
  command_ = {};
}

} // namespace weir::upgrade
