// The side of a forked process in an upgrade: it takes the orders of the parent, which may be
// another program than the one that forked it. See doc/internals/upgrade.md.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "upgrade/link/channel.h"

namespace weir::upgrade {

// The answer to Hold. A relay sends one by itself whenever `connections` changes.
struct Report {
  static constexpr std::size_t kMaxNamed = 3;

  std::int64_t round = 0;
  std::uint32_t obstacles = 0;      // 0: the process could leave now
  std::vector<std::string> named{}; // the first of them
  std::uint32_t connections = 0;

  // `describe` is called only for those that are named.
  void add_obstacle(const std::function<std::string()>& describe) {
    if (obstacles++ < kMaxNamed) named.push_back(describe());
  }
};
BOOST_DESCRIBE_STRUCT(Report, (), (round, obstacles, named, connections))

class Follower {
public:
  class Process {
  public:
    // The parent repeats it every few milliseconds until there is no obstacle.
    virtual Report hold() { return {}; }
    virtual void resume() {}
    // Leave or Adopt.
    virtual void obey(Packet order) = 0;

  protected:
    ~Process() = default;
  };

  // Without a descriptor, as in tests, no order ever comes.
  Follower(EventLoop& loop, int channel, Process& process);
  Channel& parent() { return parent_; }

private:
  void receive();

  Channel parent_;
  Process& process_;
  FdEvent readable_;
};

} // namespace weir::upgrade
