#include "parser/big_stack.h"

#include <pthread.h>
#include <sys/mman.h>

#include <csignal>

namespace weir::parser {
namespace {

constexpr std::size_t kGuard = std::size_t{64} << 10U; // more than one frame of the parser

// A mapping for each call: deep texts are rare, and untouched pages cost nothing. MAP_GROWSDOWN
// exempts it from RLIMIT_DATA.
class Stack {
public:
  explicit Stack(std::size_t size)
      : size_(size),
        base_(::mmap(nullptr, size, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK | MAP_GROWSDOWN, -1,
                     0)),
        guarded_(base_ != MAP_FAILED && ::mprotect(base_, kGuard, PROT_NONE) == 0) {}
  ~Stack() {
    if (base_ != MAP_FAILED) ::munmap(base_, size_);
  }
  Stack(const Stack&) = delete;
  Stack& operator=(const Stack&) = delete;

  bool valid() const { return guarded_; }
  void* bottom() const { return static_cast<std::byte*>(base_) + kGuard; }
  std::size_t size() const { return size_ - kGuard; }

private:
  std::size_t size_;
  void* base_;
  bool guarded_;
};

void* entry(void* work) {
  (*static_cast<const std::function<void()>*>(work))();
  return nullptr;
}

} // namespace

bool run_on_big_stack(const std::function<void()>& work, std::size_t size) {
  const Stack stack(size);
  pthread_attr_t attributes{};
  if (!stack.valid() || pthread_attr_init(&attributes) != 0) return false;
  // Signals are for the thread that runs the event loop: the new one inherits a mask that lets none
  // through.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread{};
  const bool started =
      pthread_attr_setstack(&attributes, stack.bottom(), stack.size()) == 0 &&
      pthread_create(&thread, &attributes, entry, const_cast<std::function<void()>*>(&work)) == 0;
  pthread_attr_destroy(&attributes);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (started) pthread_join(thread, nullptr);
  return started;
}

} // namespace weir::parser
