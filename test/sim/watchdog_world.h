// Several pgweirs that act as one, under virtual time: the shipped code of watchdog/ over a fake
// store, on machines that crash, freeze, lose their ways and see their clocks jump. What must never
// happen is looked for after every event.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "test/sim/fake_lock.h"
#include "test/sim/fake_store.h"
#include "test/sim/virtual_time.h"
#include "watchdog/agreement/participant.h"

namespace weir::sim {

struct WorldPlan {
  int machines = 3;
  int nodes = 3;               // PostgreSQL servers; the first is the primary
  Milliseconds trouble{30000}; // so long things go wrong
  Milliseconds calm{20000};    // then all is well again, and must be found so
  watchdog::LeaseTimes times;
  std::map<int, Milliseconds> graces; // by machine, instead of times.grace
  watchdog::AgreementRules rules;
  double clock_error = 0.01;  // clocks run differently by up to that part
  bool hasty = false;         // who promotes does not wait until all others know it
  bool lone_promoter = false; // one member of a pair may promote without the other
};

class World {
public:
  World(std::uint64_t seed, WorldPlan plan);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Runs all of it. The first thing that went wrong; empty: nothing.
  std::string run();

  enum class Fault { Crash, PowerOff, Freeze, Cut, Stop, StoreDown };
  // One lasting fault of the VIP's holder, in a quiet cluster. Returns the longest time without a
  // holder that can serve, or the whole run if something went wrong.
  Milliseconds outage_after(Fault fault);
  // The time from the start of all machines to the first holder.
  Milliseconds time_to_first_holder();

  struct Tally {
    int decisions = 0, terms = 0, promotions = 0, address_moves = 0;
  };
  const Tally& tally() const { return tally_; }
  const std::vector<std::string>& story() const { return story_; }

private:
  struct Machine;
  struct Server {
    bool up = true;
    bool writable = false; // also of one that is down: so it comes back
    FakeLock lock;
  };

  void start(Machine& machine);
  void stop(Machine& machine);
  void run_on(Machine& machine, std::uint64_t life, Monotonic when, std::function<void()> what);
  void turn(Machine& machine);
  void look_at_servers(Machine& machine);
  void use_address(Machine& machine);
  void heartbeat(Machine& machine);
  void close_session(Machine& machine);
  void update_quorum();
  void take_store_down(Milliseconds length);
  void act_as_parent(Machine& machine);
  void decided(Machine& machine, const watchdog::Decision& decision);
  void promote(Machine& machine, int node);
  int written_by(const Machine& machine) const;
  void committed(const watchdog::Transaction& transaction);
  void judge(const watchdog::Decision& decision);
  void trouble();
  void heal();
  void check();
  void check_calm();
  void wrong(std::string what);
  void tell(std::string what);

  Random random_;
  const WorldPlan plan_;
  const watchdog::Keys keys_;
  VirtualTime time_;
  FakeStore store_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<Server> servers_;
  std::map<std::int64_t, watchdog::Decision> history_; // as the store has them
  std::set<std::string> tokens_;                       // of wishes that were decided
  int holder_ = -1;
  bool calm_ = false;
  bool quorum_ = true;     // as far as the machines of a pair allow
  Monotonic store_down_{}; // since when it is down everywhere; {}: it is not
  int sessions_ = 0;
  Tally tally_;
  std::string wrong_;
  std::vector<std::string> story_;
};

} // namespace weir::sim
