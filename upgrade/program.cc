#include "upgrade/program.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <ranges>
#include <sstream>

#include "common/base/io/files.h"
#include "common/security/memory_file.h"

namespace weir::upgrade {
namespace {

// "RECORD REPLY": two descriptors. Names that begin with PGWEIR_ are parameters.
constexpr const char* kVariable = "WEIR_UPGRADE";

std::vector<int> descriptors_in(const Generation& generation) {
  if (generation.purpose == Generation::Purpose::Check) return {};
  std::vector<int> fds{generation.old_program};
  for (const Listeners* listeners :
       {&generation.client_sockets, &generation.pcp_sockets, &generation.http_sockets})
    fds.append_range(std::views::keys(listeners->sockets));
  for (const Member& member : generation.members) fds.push_back(member.channel);
  return fds;
}

void set_close_on_exec(const std::vector<int>& fds, bool closes) {
  for (const int fd : fds) ::fcntl(fd, F_SETFD, closes ? FD_CLOEXEC : 0);
}

Error upgrade_error(std::string message) {
  return make_error(sqlstate::kObjectNotInPrerequisiteState, std::move(message));
}

Result<Generation> read_generation(std::string_view text) {
  const std::string_view version = text.substr(0, text.find('\n'));
  if (version != kHandOverVersion)
    return fail(upgrade_error(
        fmt::format("the running program has \"{:.40}\", and the new one has \"{}\", so only a "
                    "restart can replace it",
                    version, kHandOverVersion)));
  text.remove_prefix(std::min(text.size(), version.size() + 1));
  std::optional<Generation> generation = record::decode<Generation>(as_bytes(text));
  if (!generation)
    return fail(upgrade_error("the new program cannot read the running one's state"));
  return *std::move(generation);
}

} // namespace

Error execute(int program, const Generation& generation, const Channel& reply) {
  const auto file =
      security::MemoryFile::create(fmt::format("{}\n{}", kHandOverVersion, encoded(generation)));
  if (!file) return file.error();
  std::string command_line = read_text("/proc/self/cmdline");
  std::vector<char*> arguments;
  for (std::size_t at = 0; at < command_line.size(); at += std::strlen(arguments.back()) + 1)
    arguments.push_back(&command_line[at]);
  arguments.push_back(nullptr);
  std::vector<int> kept = descriptors_in(generation);
  kept.insert(kept.end(), {file->fd(), reply.fd()});
  set_close_on_exec(kept, false);
  ::setenv(kVariable, fmt::format("{} {}", file->fd(), reply.fd()).c_str(), 1);
  ::fexecve(program, arguments.data(), environ);
  const Error error =
      upgrade_error(fmt::format("the program could not be executed: {}", std::strerror(errno)));
  ::unsetenv(kVariable);
  set_close_on_exec(kept, true);
  return error;
}

std::optional<Inheritance> take_inheritance() {
  const char* value = std::getenv(kVariable);
  int record = -1;
  int reply = -1;
  if (value == nullptr || !(std::istringstream(value) >> record >> reply)) return std::nullopt;
  ::unsetenv(kVariable);
  set_close_on_exec({reply}, true);
  const Result<std::string> text = security::MemoryFile(UniqueFd(record)).read();
  Inheritance inheritance{text.and_then(read_generation), Channel(UniqueFd(reply))};
  if (!inheritance.generation) return inheritance;
  set_close_on_exec(descriptors_in(*inheritance.generation), true);
  // Older kernels name the process after the program's descriptor.
  ::prctl(PR_SET_NAME, inheritance.generation->process_name.c_str());
  return inheritance;
}

void block_control_signals(bool blocked) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2})
    sigaddset(&signals, number);
  sigprocmask(blocked ? SIG_BLOCK : SIG_UNBLOCK, &signals, nullptr);
}

} // namespace weir::upgrade
