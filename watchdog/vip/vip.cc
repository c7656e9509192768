#include "watchdog/vip/vip.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <utility>

#include "common/base/io/inet_address.h"
#include "common/base/log.h"
#include "watchdog/vip/announcement.h"

namespace weir::watchdog {
namespace {

constexpr Milliseconds kRenewal{250};
constexpr Milliseconds kLook{20};
constexpr Milliseconds kAgain{500};
constexpr Milliseconds kLeaving{3000};
constexpr Milliseconds kLeavingByCommand{30000};
constexpr Milliseconds kAnnouncing{5000};
constexpr int kMostUnread = 7;
constexpr int kMostFailures = 3;
constexpr std::chrono::minutes kUnable{10};
// After it was taken: neighbours and switches may miss one.
constexpr std::array kAnnouncements{Milliseconds{0}, Milliseconds{500}, Milliseconds{2000},
                                    Milliseconds{5000}};

} // namespace

std::string vip_obstacle(const VipSettings& settings) {
  if (settings.delegate_ip.empty()) return {};
  const auto commands = vip_commands(settings, {interface_for(settings.delegate_ip)});
  if (!commands) return commands.error().message;
  if (!commands->device.empty() && ::if_nametoindex(commands->device.c_str()) == 0)
    return fmt::format("if_up_cmd names the interface {}, which does not exist", commands->device);
  if (commands->program.empty()) return {};
  const char* path = std::getenv("PATH");
  std::istringstream folders(fmt::format("{}:{}:/usr/sbin:/usr/bin:/sbin:/bin",
                                         settings.if_cmd_path, path != nullptr ? path : ""));
  for (std::string folder; std::getline(folders, folder, ':');) {
    const std::filesystem::path file = std::filesystem::path(folder) / commands->program;
    if (::access(file.c_str(), F_OK) == 0) return {};
  }
  return fmt::format("the program {} does not exist", commands->program);
}

Vip::Vip(EventLoop& loop, VipSettings settings, std::function<void()> changed, Estate* estate)
    : loop_(loop), settings_(std::move(settings)), changed_(std::move(changed)), holder_(loop),
      announcer_(loop) {
  if (estate != nullptr && estate->state.address) adopt(*estate);
  if (!held_ && has_address(settings_.delegate_ip)) remove_stale();
}

void Vip::bequeath(Estate& estate) {
  if (state_ != State::Holding) return;
  estate.holder = holder_.release();
  estate.holder_input = std::move(pipe_);
  estate.state.address = {estate.holder.pid, is_on_interface(), until_};
}

void Vip::adopt(Estate& estate) {
  auto commands =
      vip_commands(settings_, {interface_for(settings_.delegate_ip), may_set_addresses()});
  if (!commands) return;
  commands_ = *std::move(commands);
  state_ = State::Holding;
  held_ = true;
  evidence_ =
      estate.state.address->is_on_interface ? Evidence::OnInterface : Evidence::CommandSucceeded;
  until_ = estate.state.address->until;
  pipe_ = std::move(estate.holder_input);
  holder_.adopt(std::move(estate.holder),
                {.line = {}, .on_line = std::bind_front(&Vip::on_line, this)},
                std::bind_front(&Vip::ended, this));
  renewal_.arm(Milliseconds::zero());
}

void Vip::on_line(std::string_view line) {
  if (line.empty()) return;
  if (line == kVipIsUp) {
    if (evidence_ == Evidence::None) evidence_ = Evidence::CommandSucceeded;
    return;
  }
  if (!line.starts_with("Command failed")) said_ = line;
  if (commands_.leased && state_ == State::Holding) complain(said_);
}

void Vip::remove_stale() {
  const auto commands =
      vip_commands(settings_, {interface_for(settings_.delegate_ip), may_set_addresses()});
  if (!commands || commands->removal.empty()) return;
  log::warning("the virtual IP {} is left over from an earlier run; running if_down_cmd",
               settings_.delegate_ip);
  holder_.run({.line = commands->removal, .limit = kLeavingByCommand},
              [](const command::Outcome& outcome) {
                if (!outcome.ok()) log::warning("if_down_cmd {}", outcome.problem);
              });
}

Vip::~Vip() {
  if (!holder_.running()) return;
  if (state_ == State::Holding && !commands_.goodbye.empty()) write(commands_.goodbye);
  holder_.leave();
}

void Vip::hold(Monotonic until) {
  until_ = until;
  if (state_ == State::Free && !renewal_.armed()) begin();
  if (renewal_due_ && monotonic_now() < until_) renew();
}

void Vip::begin() {
  if (monotonic_now() >= until_) return;
  if (holder_.running()) return renewal_.arm(kAgain); // what was left is being removed
  auto commands =
      vip_commands(settings_, {interface_for(settings_.delegate_ip), may_set_addresses()});
  std::array<int, 2> ends{};
  if (!commands || ::pipe2(ends.data(), O_CLOEXEC) != 0) {
    complain(commands ? std::strerror(errno) : commands.error().one_line());
    return renewal_.arm(kAgain);
  }
  const UniqueFd theirs(ends[0]);
  pipe_ = UniqueFd(ends[1]);
  ::fcntl(pipe_.get(), F_SETFL, O_NONBLOCK);
  commands_ = *std::move(commands);
  state_ = State::Holding;
  unread_ = 0;
  said_.clear();
  evidence_ = Evidence::None;
  holder_.run({.line = commands_.holder,
               .on_line = std::bind_front(&Vip::on_line, this),
               .input = theirs.get()},
              [this](const command::Outcome& outcome) { ended(outcome); });
  if (state_ != State::Holding) return; // it was not even started
  renew();
  look();
}

void Vip::renew() {
  if (state_ != State::Holding) return;
  renewal_.arm(kRenewal);
  int waiting = 0;
  const bool unread = ::ioctl(pipe_.get(), FIONREAD, &waiting) == 0 && waiting > 0;
  unread_ = unread ? unread_ + 1 : 0;
  const bool gone =
      held_ && evidence_ == Evidence::OnInterface && !has_address(settings_.delegate_ip);
  // Asked just before the write, which is what keeps the address: this process may have been
  // frozen.
  renewal_due_ = monotonic_now() >= until_;
  if (renewal_due_ && (gone || monotonic_now() >= until_ + kOutlives)) return leave();
  if (renewal_due_) return;
  // What the holder reads late would set the address when it is somebody else's.
  if (!unread) write(commands_.renewal);
  if (unread_ > kMostUnread && commands_.leased) return holder_.stop();
  if (!gone) return;
  log::warning("the virtual IP {} has disappeared from this machine; adding it again",
               settings_.delegate_ip);
  set_held(false);
  look();
}

void Vip::look() {
  if (state_ == State::Leaving && !holder_.running()) return gone();
  if (state_ != State::Holding || held_) return;
  if (has_address(settings_.delegate_ip)) {
    evidence_ = Evidence::OnInterface;
  } else if (evidence_ != Evidence::CommandSucceeded) {
    return look_.arm(kLook);
  }
  log::info("acquired the virtual IP {}{}", settings_.delegate_ip,
            evidence_ == Evidence::OnInterface
                ? ""
                : " through if_up_cmd; it is not on a local interface");
  if (!commands_.leased)
    log::info("if_up_cmd is not a plain \"ip addr add\", so the "
              "virtual IP will not expire if this machine freezes");
  announced_ = 0;
  announce();
  set_held(true);
}

// arping runs only if it is configured, or if this process may not send the packets itself.
void Vip::announce() {
  if (state_ != State::Holding) return;
  const auto next = static_cast<std::size_t>(++announced_);
  if (next < kAnnouncements.size())
    announcement_.arm(kAnnouncements[next] - kAnnouncements[next - 1]);
  const std::string device = interface_with(settings_.delegate_ip);
  // An address that the network routes here needs no announcement of ours.
  const Status sent = device.empty() ? Status() : announce_address(device, settings_.delegate_ip);
  if (!sent && commands_.announce.empty() && next == 1)
    log::warning("the virtual IP could not be announced: {}", sent.error().message);
  if ((sent && settings_.arping_cmd.empty()) || commands_.announce.empty() || announcer_.running())
    return;
  const command::Order order{.line = commands_.announce, .limit = kAnnouncing};
  announcer_.run(order, [this, sent](const command::Outcome& outcome) {
    const std::string last = outcome.output.substr(0, outcome.output.find('\n'));
    if (outcome.ok() || last.empty() || state_ != State::Holding) return;
    if (sent) return log::warning("arping_cmd failed: {}", last);
    log::warning("the virtual IP could not be announced: {}, and arping failed: {}",
                 sent.error().message, last);
  });
}

void Vip::release(std::function<void()> done) {
  until_ = {};
  released_ = std::move(done);
  if (state_ == State::Holding) leave();
  if (state_ != State::Free) return;
  renewal_.disarm();
  // A holder that was killed has left the address to expire.
  if (commands_.leased && !holder_.running() && has_address(settings_.delegate_ip)) {
    state_ = State::Leaving;
    left_ = monotonic_now();
    return look_.arm(kLook);
  }
  if (released_ != nullptr) loop_.defer(std::exchange(released_, nullptr));
}

void Vip::leave() {
  state_ = State::Leaving;
  if (!commands_.goodbye.empty()) write(commands_.goodbye);
  pipe_.reset();
  renewal_.disarm();
  look_.disarm();
  announcement_.disarm();
  announcer_.stop();
  too_long_.arm(commands_.leased ? kLeaving : kLeavingByCommand);
}

void Vip::ended(const command::Outcome& outcome) {
  pipe_.reset();
  too_long_.disarm();
  look_.disarm();
  if (state_ == State::Leaving) {
    left_ = monotonic_now();
    return gone();
  }
  state_ = State::Free;
  complain(said_.empty() ? "the command that maintains it " + outcome.problem : said_);
  set_held(false);
  renewal_.arm(kAgain);
}

// Somebody else may be told only when the kernel does not have it any more either.
void Vip::gone() {
  const bool still = has_address(settings_.delegate_ip);
  if (still && monotonic_now() - left_ < kOutlives) return look_.arm(kLook);
  state_ = State::Free;
  if (still)
    log::warning("could not release the virtual IP {}, which is still on this machine: {}",
                 settings_.delegate_ip, said_);
  if (!still && held_) log::info("released the virtual IP {}", settings_.delegate_ip);
  set_held(false);
  if (until_ > monotonic_now()) renewal_.arm(Milliseconds{0});
  if (const auto then = std::exchange(released_, nullptr)) then();
}

bool Vip::is_unable() const {
  return !held_ && failures_ > kMostFailures && monotonic_now() - failed_at_ < kUnable;
}

void Vip::complain(const std::string& problem) {
  if (!held_) ++failures_;
  failed_at_ = monotonic_now();
  if (complaints_.happened(monotonic_now()))
    log::warning("could not acquire the virtual IP {}: {}{}", settings_.delegate_ip, problem,
                 settings_.if_up_cmd.empty() && !may_set_addresses()
                     ? " (pgweir tried sudo, because it lacks the capability CAP_NET_ADMIN)"
                     : "");
}

bool Vip::write(const std::string& line) {
  return ::write(pipe_.get(), line.data(), line.size()) == static_cast<ssize_t>(line.size());
}

void Vip::set_held(bool held) {
  if (held) failures_ = 0;
  if (std::exchange(held_, held) != held && changed_ != nullptr) changed_();
}

} // namespace weir::watchdog
