// The new program's parent in an upgrade. The old children still have all clients, and hold them.
// Once its own children run and can use the same nodes, it tells the old processes to leave. If it
// does not get that far, it executes the old program, which takes over in the same way.
#pragma once

#include "common/base/io/event.h"
#include "upgrade/host.h"
#include "upgrade/relay_roster.h"

namespace weir::upgrade {

// Which of `children` new ones gets the clients of each old one. Pure.
std::vector<std::size_t> assign_children(const std::vector<std::uint32_t>& clients,
                                         std::size_t children);
// For the check: fewer children may lack the descriptors for all clients.
Status check_capacity(const Generation& generation, std::int64_t children, std::int64_t capacity);

class Takeover {
public:
  Takeover(Generation generation, Channel command)
      : generation_(std::move(generation)), command_(std::move(command)) {}

  const Generation& generation() const { return generation_; }
  // When the children and the health process have been forked.
  void start(EventLoop& loop, Host& host, RelayRoster& relays);
  // Executes the old program, or exits if this is the old one. No process of this one may be left.
  [[noreturn]] void fail(std::string_view why);
  // For a forked process.
  void close_descriptors();

private:
  struct Role {
    Member::Kind kind;
    pid_t pid = 0;
    Channel channel;
  };

  void await_start();
  void order_moves();
  void await_moves();
  void finish();

  Generation generation_;
  Channel command_;
  Host* host_ = nullptr;
  RelayRoster* relays_ = nullptr;
  bool is_moving_ = false;
  Monotonic deadline_{};
  std::int64_t since_ = 0; // of the new relays
  std::uint64_t clients_ = 0;
  std::vector<Role> leaving_;
  RollCall roll_call_;
  Timer poll_;
};

} // namespace weir::upgrade
