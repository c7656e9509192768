#include "common/base/log_file.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstring>

#include "common/base/check.h"
#include "common/base/unique_fd.h"

namespace weir::log {
namespace {

// In shared memory. The parent writes the path that is not current.
struct Selection {
  std::array<std::array<char, PATH_MAX>, 2> paths;
  std::atomic<unsigned> current;
};

// A signal handler uses it, and it lasts as long as the process.
struct FileState {
  Selection* selection = nullptr;
  std::atomic<int> fd{-1};
  std::atomic<bool> selected{false};
};

FileState& file_state() {
  static constinit FileState state;
  return state;
}

// The number stays the same, so a write that a signal interrupts cannot reach another file.
void use_descriptor(UniqueFd opened) {
  FileState& state = file_state();
  if (state.fd < 0) {
    state.fd = opened.release();
  } else {
    ::dup3(opened.get(), state.fd, O_CLOEXEC);
  }
  state.selected = true;
}

// Async-signal-safe.
void reopen_selected(int /*signal*/) {
  FileState& state = file_state();
  if (state.selection == nullptr) return;
  const int saved = errno;
  const char* path = state.selection->paths[state.selection->current % 2].data();
  if (*path == '\0') {
    state.selected = false;
  } else if (UniqueFd opened(::open(path, O_WRONLY | O_APPEND | O_CLOEXEC | O_NONBLOCK));
             opened.valid()) {
    use_descriptor(std::move(opened));
  }
  errno = saved;
}

Status open_selected(const std::string& path, mode_t mode, bool truncate) {
  // O_NONBLOCK: a named pipe without a reader must not stop the parent.
  const int flags = O_WRONLY | O_APPEND | O_CLOEXEC | O_NONBLOCK | (truncate ? O_TRUNC : 0);
  const mode_t umask = ::umask(0);
  UniqueFd opened(::open(path.c_str(), flags | O_CREAT, mode | S_IWUSR));
  ::umask(umask);
  if (!opened.valid())
    return fail(make_error(
        "58030", fmt::format("cannot open the log file \"{}\": {}", path, std::strerror(errno))));
  use_descriptor(std::move(opened));
  return {};
}

} // namespace

Status select_file(const std::string& path, mode_t mode, bool truncate) {
  FileState& state = file_state();
  if (state.selection == nullptr) {
    void* memory = ::mmap(nullptr, sizeof(Selection), PROT_READ | PROT_WRITE,
                          MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    WEIR_CHECK(memory != MAP_FAILED);
    state.selection = static_cast<Selection*>(memory);
  }
  if (!path.empty()) WEIR_TRY(open_selected(path, mode, truncate));
  state.selected = !path.empty();
  auto& next = state.selection->paths[(state.selection->current + 1) % 2];
  next[path.copy(next.data(), next.size() - 1)] = '\0';
  ++state.selection->current;
  return {};
}

void follow_selected_file() {
  struct sigaction action {};
  action.sa_handler = reopen_selected;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGUSR1, &action, nullptr);
  reopen_selected(0);
}

int file_descriptor() {
  return file_state().selected ? file_state().fd.load() : -1;
}

} // namespace weir::log
