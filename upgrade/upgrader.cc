#include "upgrade/upgrader.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "common/base/io/files.h"
#include "common/base/log.h"
#include "common/base/version.h"
#include "common/process/entry.h"
#include "common/security/reload_channel.h"
#include "common/security/settings.h"
#include "common/shmem/mapping.h"
#include "upgrade/command.h"
#include "upgrade/program.h"
#include "upgrade/shared_state.h"
#include "upgrade/startup_values.h"

namespace weir::upgrade {
namespace {

constexpr Milliseconds kRequestLimit{5000};
constexpr Milliseconds kCheckLimit{60'000}; // ssl_passphrase_command may take half of it
constexpr Milliseconds kHoldLimit{2000};
constexpr const char* kOwnProgram = "/proc/self/exe";

std::string refusal_text(std::string_view why) {
  return fmt::format("upgrade failed, nothing is changed: {}", why);
}

// The service may have capabilities that its user lacks, and must not pass them to that user's own
// program.
bool has_trusted_owner(int program) {
  struct stat next {};
  struct stat running {};
  return ::fstat(program, &next) == 0 && ::stat(kOwnProgram, &running) == 0 &&
         (next.st_uid == 0 || next.st_uid == running.st_uid);
}

} // namespace

void Upgrader::listen() {
  Result<UniqueFd> listener = listen_for_command(*context_.config);
  if (!listener)
    return log::warning("\"pgweir upgrade\" cannot reach this instance: {}",
                        listener.error().message);
  listener_ = *std::move(listener);
  on_command_.watch_read(loop_, listener_.get(), [this] { accept(); });
}

void Upgrader::close_descriptors() {
  listener_.reset();
  program_.reset();
  command_ = {};
  checker_ = {};
}

void Upgrader::accept() {
  Channel command(UniqueFd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(command.fd(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return;
  std::string refusal = step_ != Step::Idle ? "another upgrade is running" : "";
  if (peer.uid != 0 && peer.uid != ::geteuid())
    refusal = "permission denied; run the command as root, or as the user of pgweir";
  if (!refusal.empty()) {
    command.send(Word::Failed, refusal_text(refusal));
    return;
  }
  command_ = std::move(command);
  is_from_root_ = peer.uid == 0;
  enter(Step::Asked, kRequestLimit);
}

void Upgrader::enter(Step step, Milliseconds limit) {
  step_ = step;
  since_ = monotonic_now();
  deadline_ = since_ + limit;
  poll_.arm(Milliseconds::zero());
}

void Upgrader::poll() {
  poll_.arm(Milliseconds(step_ == Step::Holding ? 1 : 5));
  if (const std::string obstacle = host_.obstacle(); !obstacle.empty()) return give_up(obstacle);
  if (step_ == Step::Asked) return read_request();
  if (config_generation_ != context_.config_generation)
    return give_up("the configuration has just been reloaded; try again");
  step_ == Step::Checking ? read_check() : hold();
}

void Upgrader::read_request() {
  std::optional<Packet> request = command_.receive();
  if (!request && !command_.ended() && monotonic_now() < deadline_) return;
  if (!request || request->word != Word::Request || request->fds.size() != 1)
    return give_up("the command has sent no program");
  program_ = request->take_fd(0);
  if (!is_from_root_ && !has_trusted_owner(program_.get()))
    return give_up("the new program belongs neither to root nor to the owner of the running one");
  start_check();
}

std::optional<Generation> Upgrader::describe(Generation::Purpose purpose) {
  std::optional<SharedState> shared = save_shared_state(context_);
  const Result<security::Inputs> inputs = context_.reloads->accepted_inputs();
  if (!shared || !inputs) return std::nullopt;
  const config::Config& config = *context_.config;
  Generation generation;
  generation.purpose = purpose;
  generation.release = release_version();
  generation.process_name = read_text("/proc/self/comm");
  std::erase(generation.process_name, '\n');
  generation.source = {config.file,
                       config.directory,
                       config.dialect,
                       {config.overrides.begin(), config.overrides.end()},
                       inputs->console_settings(),
                       context_.security->password_key,
                       startup_values(config)};
  generation.shared = *std::move(shared);
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const shmem::ChildRow& row = context_.mapping->child_row(slot);
    if (purpose == Generation::Purpose::Check && row.pid != 0)
      generation.members.push_back({Member::Kind::Child, row.pid, -1, row.clients});
  }
  if (purpose == Generation::Purpose::Upgrade) generation.old_inputs = inputs->record();
  host_.describe(generation);
  return generation;
}

void Upgrader::start_check() {
  std::optional<Generation> sample;
  for (int tries = 0; !sample && tries < 1000; ++tries)
    sample = describe(Generation::Purpose::Check);
  auto ends = Channel::pair();
  if (!sample || !ends)
    return give_up(ends ? "pgweir is too busy; try again" : ends.error().message);
  log::info("upgrade: checking the new program");
  const pid_t parent = ::getpid();
  checker_pid_ = process::fork_with_blocked_signals();
  if (checker_pid_ == 0) {
    if (process::enter_child(nullptr, parent))
      ends->second.send(Word::Failed, execute(program_.get(), *sample, ends->second).message);
    ::_exit(1);
  }
  if (checker_pid_ < 0) return give_up(fmt::format("could not fork: {}", std::strerror(errno)));
  checker_ = std::move(ends->first);
  config_generation_ = context_.config_generation;
  enter(Step::Checking, kCheckLimit);
}

void Upgrader::read_check() {
  std::optional<Packet> verdict = checker_.receive();
  if (!verdict && checker_.ended()) return give_up("the new program has ended during its check");
  if (!verdict && monotonic_now() >= deadline_)
    return give_up("the new program has not finished its check in time");
  if (!verdict) return;
  checker_ = {};
  if (verdict->word != Word::Done) return give_up(verdict->bytes);
  checked_inputs_ = std::move(verdict->bytes);
  log::info("upgrade: holding new transactions");
  // From here on no signal may be handled that exec() would forget.
  block_control_signals();
  enter(Step::Holding, kHoldLimit);
}

void Upgrader::hold() {
  const std::vector<Forked> processes = host_.processes();
  std::optional<Generation> generation;
  if (roll_call_.poll(processes)) generation = describe(Generation::Purpose::Upgrade);
  if (!generation && monotonic_now() >= deadline_)
    return give_up(fmt::format("it is postponed, because it has waited {} s for {}",
                               kHoldLimit.count() / 1000, roll_call_.obstacles()));
  if (!generation) return;
  const UniqueFd own_program(::open(kOwnProgram, O_PATH | O_CLOEXEC));
  if (!own_program.valid())
    return give_up(fmt::format("could not open the running program: {}", std::strerror(errno)));
  generation->old_program = own_program.get();
  generation->new_inputs = std::move(checked_inputs_);
  generation->held_since = since_;
  generation->members = relays_.members();
  for (const auto& [kind, pid, channel] : processes)
    generation->members.push_back({kind, pid, channel->fd(), roll_call_.connections_of(pid)});
  log::info("upgrade: executing the new program");
  host_.kill_processes(false);
  give_up(execute(program_.get(), *generation, command_).message);
}

void Upgrader::give_up(std::string_view why) {
  const std::string text = refusal_text(why);
  log::warning("{}", text);
  if (!checker_.ended()) ::kill(checker_pid_, SIGKILL);
  if (step_ == Step::Holding) {
    for (const Forked& process : host_.processes()) process.channel->send(Word::Resume);
    block_control_signals(false);
  }
  command_.send(Word::Failed, text);
  poll_.disarm();
  step_ = Step::Idle;
  program_.reset();
  command_ = {};
  checker_ = {};
  checked_inputs_ = {};
  roll_call_ = {};
}

} // namespace weir::upgrade
