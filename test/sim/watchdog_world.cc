#include "test/sim/watchdog_world.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace weir::sim {

using namespace watchdog; // all of it is about that

struct World::Machine {
  int id = 0;
  std::uint64_t life = 0; // grows with each start and each end
  Link link;
  std::unique_ptr<FakeKv> kv;
  std::unique_ptr<Participant> pgweir;
  std::unique_ptr<VipArbiter> arbiter;
  int primary = -1;
  int session = 0; // of the lock, on the server session_on
  int session_on = -1;
  Monotonic heartbeat_arrived{};
  bool store_frozen = false; // with pgweir, its member of the store
  Monotonic frozen_until{};
  Monotonic address_until{}; // when the kernel takes it away
  double clock_rate = 1;
  Milliseconds clock_ahead{0};
  std::vector<bool> reaches; // servers
  std::vector<Seen> sights;
  std::vector<Monotonic> differs_since; // what health would say otherwise by now
  std::int64_t serial = -1;             // of the last decision it was told; -1: it was told nothing
  Agreed agreed;
  std::string promoting; // token of what it has asked for

  Monotonic now(const VirtualTime& time) const {
    const auto real = std::chrono::duration<double>(time.now().time_since_epoch());
    return Monotonic(std::chrono::duration_cast<Monotonic::duration>(real * clock_rate) +
                     clock_ahead);
  }
};

World::World(std::uint64_t seed, WorldPlan plan)
    : random_(seed * 2654435761U + 1), plan_(plan), keys_{"/weir/", plan.machines},
      store_(time_, random_), servers_(static_cast<std::size_t>(plan.nodes)) {
  for (int i = 0; i < 8; ++i) random_.next();
  servers_[0].writable = true;
  store_.on_commit = [this](const Transaction& transaction) { committed(transaction); };
  for (int id = 0; id < plan_.machines; ++id) {
    machines_.push_back(std::make_unique<Machine>());
    Machine& machine = *machines_.back();
    machine.id = id;
    machine.clock_rate = 1 + (2 * random_.unit() - 1) * plan_.clock_error;
    machine.clock_ahead = Milliseconds(static_cast<int>(random_.unit() * 1e6));
    machine.reaches.assign(servers_.size(), true);
    start(machine);
  }
}

World::~World() = default;

void World::tell(std::string what) {
  story_.push_back(fmt::format(
      "{:9.3f} {}", std::chrono::duration<double>(time_.now().time_since_epoch()).count() - 3600,
      what));
}

void World::wrong(std::string what) {
  tell("WRONG: " + what);
  if (wrong_.empty()) wrong_ = story_.back();
}

void World::start(Machine& machine) {
  ++machine.life;
  tell(fmt::format("pgweir {} starts", machine.id));
  machine.serial = -1;
  machine.promoting.clear();
  machine.sights.assign(servers_.size(), Seen::Unknown);
  machine.differs_since.assign(servers_.size(), time_.now());
  machine.kv = std::make_unique<FakeKv>(
      store_, time_, random_, machine.link,
      [this, &machine, life = machine.life](Monotonic when, std::function<void()> what) {
        run_on(machine, life, when, std::move(what));
      });
  ParticipantSettings settings;
  settings.self = machine.id;
  settings.keys = keys_;
  settings.record.name = "weir" + std::to_string(machine.id);
  settings.record.priority = 1 + machine.id;
  settings.instance = std::to_string(random_.next());
  settings.agreement = plan_.rules;
  settings.times = plan_.times;
  if (plan_.graces.contains(machine.id)) settings.times.grace = plan_.graces.at(machine.id);
  machine.session_on = -1;
  machine.arbiter = std::make_unique<VipArbiter>(machine.id, plan_.rules.pair, settings.times,
                                                 static_cast<std::int64_t>(machine.life << 32U));
  if (plan_.lone_promoter) settings.agreement.pair = false;
  Participant::Owner owner;
  owner.now = [this, &machine] { return machine.now(time_); };
  owner.decided = [this, &machine](const Decision& decision) { decided(machine, decision); };
  owner.replaced = [this, &machine](const Agreed& agreed) {
    if (agreed.serial < machine.serial)
      wrong(fmt::format("pgweir {} went back from decision {} to {}", machine.id, machine.serial,
                        agreed.serial));
    machine.serial = agreed.serial;
    machine.agreed = agreed;
  };
  owner.say = [this, &machine](const std::string& text) {
    tell(fmt::format("pgweir {}: {}", machine.id, text));
  };
  owner.refreshed = [this, &machine] {
    run_on(machine, machine.life, time_.now(), [this, &machine] { use_address(machine); });
  };
  machine.pgweir =
      std::make_unique<Participant>(*machine.kv, std::move(settings), std::move(owner));
  run_on(machine, machine.life, time_.now(), [this, &machine] { heartbeat(machine); });
  run_on(machine, machine.life, time_.now(), [this, &machine] { turn(machine); });
}

// The address stays for as long as the kernel keeps it.
void World::stop(Machine& machine) {
  ++machine.life;
  machine.pgweir.reset();
  machine.kv.reset();
  machine.frozen_until = {};
}

void World::run_on(Machine& machine, std::uint64_t life, Monotonic when,
                   std::function<void()> what) {
  time_.at(when, [this, &machine, life, what = std::move(what)] {
    if (machine.life != life) return;
    // What has piled up while it was frozen comes in any order.
    if (machine.frozen_until > time_.now())
      return run_on(machine, life,
                    machine.frozen_until +
                        std::chrono::microseconds(static_cast<int>(random_.unit() * 3000)),
                    what);
    what();
  });
}

void World::turn(Machine& machine) {
  update_quorum();
  if (machine.serial >= 0) machine.pgweir->applied(machine.serial);
  look_at_servers(machine);
  act_as_parent(machine);
  machine.pgweir->tick();
  use_address(machine);
  if (machine.pgweir->left()) {
    tell(fmt::format("pgweir {} has left", machine.id));
    close_session(machine);
    stop(machine);
    return time_.in(Milliseconds(500), [this, &machine] {
      if (!machine.pgweir) start(machine);
    });
  }
  run_on(machine, machine.life,
         time_.now() + Milliseconds(80 + static_cast<int>(random_.unit() * 40)),
         [this, &machine] { turn(machine); });
}

// Health needs some checks for a verdict.
void World::look_at_servers(Machine& machine) {
  std::vector<NodeSight> seen(servers_.size());
  int primary = -1;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const Seen is = servers_[i].up && machine.reaches[i] ? Seen::Up : Seen::Down;
    if (is == machine.sights[i])
      machine.differs_since[i] = time_.now();
    else if (time_.now() - machine.differs_since[i] > Milliseconds(300))
      machine.sights[i] = is;
    seen[i].seen = machine.sights[i];
    if (is == Seen::Up && servers_[i].writable && !machine.agreed.node(static_cast<int>(i)).fenced)
      primary = static_cast<int>(i);
  }
  machine.primary = primary;
  machine.pgweir->see(std::move(seen), primary);
}

// As the kernel does: what is not renewed goes after 2 s, or a little later.
void World::use_address(Machine& machine) {
  VipFacts facts;
  facts.now = machine.now(time_);
  facts.primary = machine.primary;
  const Milliseconds probe_age(200 + static_cast<int>(random_.unit() * 400));
  if (store_down_ != Monotonic{} && time_.now() - store_down_ > probe_age && machine.link.in &&
      machine.link.out)
    facts.store_down = facts.now - probe_age;
  const bool held = machine.arbiter->holds();
  machine.arbiter->update(machine.pgweir->cluster(), with_standing(facts, *machine.pgweir));
  machine.pgweir->claim(machine.arbiter->claim());
  machine.pgweir->use_address(machine.arbiter->holds());
  if (machine.arbiter->lock_node() != machine.session_on) close_session(machine);
  if (held && !machine.arbiter->holds()) machine.address_until = {};
  if (facts.now >= machine.arbiter->renew_until()) return;
  machine.address_until = time_.now() + Milliseconds(2000 + static_cast<int>(random_.unit() * 300));
  if (holder_ != machine.id)
    ++tally_.address_moves, tell(fmt::format("pgweir {} has the address", machine.id));
  holder_ = machine.id;
}

void World::close_session(Machine& machine) {
  const int node = std::exchange(machine.session_on, -1);
  if (node >= 0 && machine.reaches[static_cast<std::size_t>(node)])
    servers_[static_cast<std::size_t>(node)].lock.close(machine.session);
}

// One query of the lock's session, and its answer.
void World::heartbeat(Machine& machine) {
  const auto delay = [&] {
    return Milliseconds(
        static_cast<int>(random_.unit() * static_cast<double>(machine.link.delay.count())));
  };
  const auto again = [this, &machine, life = machine.life] {
    run_on(machine, life, time_.now() + kLockHeartbeat, [this, &machine] { heartbeat(machine); });
  };
  const int node = machine.arbiter->lock_node();
  if (node < 0) return again();
  const Milliseconds timeout = machine.arbiter->lock_timeout();
  time_.in(delay(), [=, this, &machine, life = machine.life, back = delay(),
                     sent = machine.now(time_)] {
    if (machine.life != life) return;
    Server& server = servers_[static_cast<std::size_t>(node)];
    LockHeartbeat answer{node, 0, false, sent};
    if (server.up && machine.reaches[static_cast<std::size_t>(node)]) {
      if (std::exchange(machine.session_on, node) != node ||
          time_.now() - machine.heartbeat_arrived > timeout)
        machine.session = ++sessions_;
      machine.heartbeat_arrived = time_.now();
      answer.session = machine.session;
      answer.held = server.writable && server.lock.heartbeat(machine.session, time_.now(), timeout);
    }
    run_on(machine, life, time_.now() + back, [this, &machine, answer, again] {
      machine.arbiter->on_heartbeat(answer, machine.now(time_));
      use_address(machine);
      again();
    });
  });
}

// The store of a pair runs on its two machines.
void World::update_quorum() {
  const bool both = std::ranges::all_of(machines_, [this](const auto& one) {
    return one->pgweir && !(one->store_frozen && one->frozen_until > time_.now());
  });
  const bool wanted = quorum_ && store_down_ == Monotonic{} && (both || !plan_.rules.pair);
  if (wanted != store_.has_quorum()) store_.set_quorum(wanted);
}

// Only while all members agree on the primary: otherwise they would lock different servers.
void World::take_store_down(Milliseconds length) {
  const auto last = static_cast<std::int64_t>(history_.size());
  if (store_down_ != Monotonic{} || std::ranges::any_of(machines_, [last](const auto& one) {
        return one->agreed.serial != last || one->agreed.candidate >= 0;
      }))
    return;
  tell("the store is down everywhere");
  store_down_ = time_.now();
  update_quorum();
  time_.in(length, [this] { store_down_ = {}; });
}

// What the parent does with a lost primary: asks for a promotion, runs it once that is agreed and
// known everywhere, and says so when it is over. A leader that comes in between goes on with the
// same standby.
void World::act_as_parent(Machine& machine) {
  Participant& pgweir = *machine.pgweir;
  if (!pgweir.leads() || machine.serial < 0 || !machine.promoting.empty()) return;
  const auto ask = [&](What what, int node, int other = -1) {
    machine.promoting = pgweir.ask({{}, what, node, other, {}}, Milliseconds(3000));
  };
  const int candidate = machine.agreed.candidate;
  if (candidate >= 0 && !machine.agreed.node(candidate).down) {
    const Server& server = servers_[static_cast<std::size_t>(candidate)];
    if (!server.up) return;
    if (server.writable) return ask(What::Settle, candidate);
    if (plan_.hasty ||
        known_by_all(pgweir.cluster(), pgweir.settings().agreement) >= machine.serial)
      promote(machine, candidate);
    return;
  }
  for (int lost = 0; lost < plan_.nodes; ++lost) {
    const Server& server = servers_[static_cast<std::size_t>(lost)];
    const AgreedNode was = machine.agreed.node(lost);
    // somebody has made it a standby
    if (was.fenced && !was.down && !server.writable) return ask(What::Release, lost);
    if (was.fenced || !was.down || !(server.writable || lost == candidate)) continue;
    for (int node = 0; node < plan_.nodes; ++node) {
      const AgreedNode is = machine.agreed.node(node);
      if (node == lost || is.down || is.fenced ||
          machine.sights[static_cast<std::size_t>(node)] != Seen::Up)
        continue;
      return ask(What::Promote, node, lost);
    }
  }
}

void World::decided(Machine& machine, const Decision& decision) {
  if (decision.serial != machine.serial + 1)
    wrong(fmt::format("pgweir {} was told decision {} after {}", machine.id, decision.serial,
                      machine.serial));
  machine.serial = decision.serial;
  const auto it = history_.find(decision.serial);
  if (it == history_.end() || !(it->second == decision))
    wrong(fmt::format("pgweir {} was told another decision {} than the store has", machine.id,
                      decision.serial));
  machine.agreed = after(machine.agreed, decision);
  if (decision.token == machine.promoting) machine.promoting.clear();
}

void World::promote(Machine& machine, int node) {
  const auto leader = store_.data().find(keys_.leader());
  if (leader == store_.data().end() || leader_in(leader->second.value)->member != machine.id)
    wrong(fmt::format("pgweir {} promotes and does not lead", machine.id));
  ++tally_.promotions;
  tell(fmt::format("pgweir {} promotes node {}", machine.id, node));
  servers_[static_cast<std::size_t>(node)].writable = true;
}

// The server that clients of MACHINE write to now; -1: none.
int World::written_by(const Machine& machine) const {
  if (!machine.pgweir || machine.frozen_until > time_.now() ||
      (!plan_.rules.pair && machine.now(time_) >= machine.pgweir->in_touch_until()))
    return -1;
  for (int id = 0; id < plan_.nodes; ++id) {
    const Server& server = servers_[static_cast<std::size_t>(id)];
    if (server.up && server.writable && machine.reaches[static_cast<std::size_t>(id)] &&
        !machine.agreed.node(id).fenced)
      return id;
  }
  return -1;
}

// Whatever becomes the agreed state must be the leader's, and the next one.
void World::committed(const Transaction& transaction) {
  for (const Put& put : transaction.puts) {
    if (put.key == keys_.leader()) ++tally_.terms, tell("the store has a leader: " + put.value);
    if (put.key != keys_.agreed()) continue;
    const auto leader = store_.data().find(keys_.leader());
    const bool fenced = std::any_of(
        transaction.compares.begin(), transaction.compares.end(), [&](const Compare& compare) {
          return compare.key == keys_.leader() && compare.what == Compare::What::Created &&
                 leader != store_.data().end() && compare.is == leader->second.created;
        });
    if (!fenced) wrong("a decision that is not the leader's");
    if (!store_.has_quorum()) wrong("a decision without a quorum");
    const std::optional<Agreed> agreed = agreed_in(put.value);
    if (!agreed || agreed->log.empty()) return wrong("an agreed state that cannot be read");
    const Decision& decision = agreed->log.back();
    if (!history_.emplace(decision.serial, decision).second ||
        decision.serial != static_cast<std::int64_t>(history_.size()))
      wrong(fmt::format("decision {} twice", decision.serial));
    ++tally_.decisions;
    if (!decision.token.empty() && !tokens_.insert(decision.token).second)
      wrong(fmt::format("decision {} answers a wish again", decision.serial));
    tell(fmt::format("decision {}: {} node {}", decision.serial, enum_name(decision.what),
                     decision.node));
    judge(decision);
  }
}

// Counts again, from what the pgweirs say at this very moment.
void World::judge(const Decision& decision) {
  if (decision.what != What::Down && decision.what != What::Up) return;
  int there = 0;
  int agree = 0;
  for (int id = 0; id < plan_.machines; ++id) {
    const auto it = store_.data().find(keys_.member(id));
    if (it == store_.data().end()) continue;
    ++there;
    const Seen sight = member_in(it->second.value)->sees(decision.node);
    if (sight == (decision.what == What::Down ? Seen::Down : Seen::Up)) ++agree;
  }
  const bool one_is_enough =
      decision.what == What::Down && !(plan_.rules.consensus && plan_.rules.quorum);
  if (one_is_enough ? agree == 0 : 2 * agree <= there)
    wrong(fmt::format("{} of node {} with {} of {} votes", enum_name(decision.what), decision.node,
                      agree, there));
}

void World::trouble() {
  if (calm_) return;
  // Whoever has the address is worth most of it.
  const bool holder = holder_ >= 0 && random_.unit() < 0.5;
  Machine& machine =
      *machines_[holder ? static_cast<std::size_t>(holder_) : random_.next() % machines_.size()];
  const auto some = [this](int most) {
    return Milliseconds(static_cast<int>(random_.unit() * random_.unit() * most));
  };
  const std::size_t server = random_.next() % servers_.size();
  switch (random_.next() % 15) {
  case 0:
    tell(fmt::format("pgweir {} crashes", machine.id));
    if (random_.unit() < 0.5) close_session(machine); // its machine lives on
    stop(machine);
    time_.in(some(10000), [this, &machine] {
      if (!machine.pgweir) start(machine);
    });
    break;
  case 1:
  case 2:
    machine.frozen_until = time_.now() + some(12000);
    machine.store_frozen = random_.unit() < 0.5;
    tell(fmt::format("machine {} is frozen", machine.id));
    break;
  case 3:
  case 4: {
    const std::uint64_t which = random_.next() % 3;
    if (which != 0) machine.link.out = false;
    if (which != 1) machine.link.in = false;
    tell(fmt::format("machine {} is cut off{}", machine.id,
                     which == 0   ? ": hears nothing"
                     : which == 1 ? ": is not heard"
                                  : ""));
    time_.in(some(12000), [&machine] { machine.link.out = machine.link.in = true; });
    break;
  }
  case 5:
    tell("the store has no quorum");
    quorum_ = false;
    time_.in(some(8000), [this] { quorum_ = true; });
    break;
  case 6:
    tell(fmt::format("clock {} jumps ahead", machine.id));
    machine.clock_ahead += some(8000);
    break;
  case 7:
    tell(fmt::format("server {} is down", server));
    servers_[server].up = false;
    servers_[server].lock.restart();
    for (auto& one : machines_) {
      if (one->session_on == static_cast<int>(server)) one->session_on = -1;
    }
    time_.in(some(10000), [this, server] { servers_[server].up = true; });
    break;
  case 8:
    tell(fmt::format("machine {} does not reach server {}", machine.id, server));
    machine.reaches[server] = false;
    time_.in(some(10000), [&machine, server] { machine.reaches[server] = true; });
    break;
  case 9:
    tell(fmt::format("pgweir {} is stopped on purpose", machine.id));
    if (!machine.pgweir) break;
    machine.pgweir->hand_over();
    run_on(machine, machine.life, time_.now() + some(3000),
           [&machine] { machine.pgweir->leave(); });
    break;
  case 10: { // a node that is no server: an operator has his ways with it
    const What what = random_.unit() < 0.5 ? What::Detach : What::Attach;
    if (machine.pgweir)
      machine.pgweir->ask({{}, what, plan_.nodes, -1, "somebody"}, Milliseconds(2000));
    break;
  }
  case 11: // somebody makes a standby of what was overtaken
    for (std::size_t i = 0; i < servers_.size(); ++i) {
      const bool overtaken = std::any_of(machines_.begin(), machines_.end(), [i](const auto& one) {
        return one->agreed.candidate < 0 && one->agreed.node(static_cast<int>(i)).fenced;
      });
      if (overtaken && servers_[i].up) servers_[i].writable = false;
    }
    break;
  case 12: take_store_down(Milliseconds(1000) + some(15000)); break;
  case 13:
    tell(fmt::format("the lock session of machine {} is terminated", machine.id));
    close_session(machine);
    break;
  default:
    machine.link.loss = random_.unit() < 0.5 ? 0 : 0.3 * random_.unit();
    machine.link.delay = Milliseconds(1 + static_cast<int>(random_.unit() * 200));
    break;
  }
  time_.in(Milliseconds(100) + some(4000), [this] { trouble(); });
}

void World::heal() {
  tell("all is well from now on");
  calm_ = true;
  quorum_ = true;
  store_down_ = {};
  for (Server& server : servers_) server.up = true;
  for (auto& machine : machines_) {
    machine->link = Link{};
    machine->frozen_until = {};
    machine->reaches.assign(servers_.size(), true);
    if (!machine->pgweir) start(*machine);
  }
}

void World::check() {
  const auto holders =
      std::count_if(machines_.begin(), machines_.end(),
                    [this](const auto& machine) { return machine->address_until > time_.now(); });
  if (holders > 1) wrong(fmt::format("{} machines have the address", holders));
  int written = -1;
  for (const auto& machine : machines_) {
    const int server = written_by(*machine);
    if (server >= 0 && written >= 0 && server != written)
      wrong(fmt::format("clients write to nodes {} and {}", written, server));
    if (server >= 0) written = server;
  }
}

// All are there, one leads and has the address, and all know the same.
void World::check_calm() {
  int leaders = 0;
  int holders = 0;
  for (auto& machine : machines_) {
    if (!machine->pgweir) return wrong(fmt::format("pgweir {} is not there", machine->id));
    leaders += machine->pgweir->leads() ? 1 : 0;
    holders += machine->address_until > time_.now() ? 1 : 0;
    const auto last = static_cast<std::int64_t>(history_.size());
    if (machine->serial != last)
      wrong(fmt::format("pgweir {} knows {} of {} decisions", machine->id, machine->serial, last));
    for (int node = 0; node < plan_.nodes; ++node) {
      if (machine->agreed.node(node).down)
        wrong(fmt::format("node {} is well, and agreed to be down", node));
    }
  }
  if (leaders != 1 || holders != 1)
    wrong(fmt::format("there are {} leaders, and {} have the address", leaders, holders));
}

Milliseconds World::outage_after(Fault fault) {
  constexpr Milliseconds kRun{15000};
  for (auto& machine : machines_) machine->link.slow = 0;
  store_.punctual = true;
  const auto look = [this] { check(); };
  time_.run_until(time_.now() + Milliseconds(8000 + static_cast<int>(random_.unit() * 1000)), look);
  if (holder_ < 0) return kRun;
  Machine& lost = *machines_[static_cast<std::size_t>(holder_)];
  switch (fault) {
  case Fault::Crash: close_session(lost); [[fallthrough]];
  case Fault::PowerOff: stop(lost); break;
  case Fault::Freeze: lost.frozen_until = time_.now() + 2 * kRun; break;
  case Fault::Cut:
    lost.link.in = lost.link.out = false;
    lost.reaches.assign(servers_.size(), false);
    quorum_ = !plan_.rules.pair;
    break;
  case Fault::Stop: lost.pgweir->hand_over(); break;
  case Fault::StoreDown: take_store_down(kRun / 2); break;
  }
  Monotonic served = time_.now();
  Monotonic::duration longest{};
  time_.run_until(time_.now() + kRun, [&] {
    check();
    const bool up = std::ranges::any_of(machines_, [&](const auto& one) {
      return one->address_until > time_.now() && (one.get() != &lost || fault == Fault::StoreDown);
    });
    longest = std::max(longest, time_.now() - served);
    if (up) served = time_.now();
  });
  return wrong_.empty() ? std::chrono::ceil<Milliseconds>(longest) : kRun;
}

Milliseconds World::time_to_first_holder() {
  for (auto& machine : machines_) machine->link.slow = 0;
  store_.punctual = true;
  const Monotonic begin = time_.now();
  while (holder_ < 0 && time_.now() < begin + plan_.trouble)
    time_.run_until(time_.now() + Milliseconds(100), [this] { check(); });
  return std::chrono::ceil<Milliseconds>(time_.now() - begin);
}

std::string World::run() {
  const Monotonic begin = time_.now();
  time_.in(Milliseconds(3000), [this] { trouble(); });
  const auto look = [this] { check(); };
  time_.run_until(begin + plan_.trouble, look);
  heal();
  time_.run_until(begin + plan_.trouble + plan_.calm, look);
  if (wrong_.empty()) check_calm();
  return wrong_;
}

} // namespace weir::sim
