// A planned change of the primary, step by step. Pure: what has happened -> what is to be done
// next; switchover.h does it.
//
//   Greeting -> Draining -> Closing -> Following -> Promoting -> Adopting -> Over
//                  |           |           |            |            |
//                  +-----------+--- no ----+--> Reopening ----------+--> Over
//
// Until the target is told to become the primary everything can be taken back, and is when the time
// is over. After that the old one is used again only if the target has failed, which is left out
// then: it may have a history of its own. If the old primary is lost on the way nobody is held any
// more: what follows is a failover like any other.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/enum_text.h"

namespace weir::cluster {

enum class SwitchoverPhase : std::uint8_t {
  Greeting,  // both servers are asked whether this can work; nothing has changed yet
  Draining,  // nothing new begins on the old primary, and what is open there may end
  Closing,   // nobody else can write there, and its last word is known
  Following, // the target replays up to that
  Promoting,
  Adopting,  // the target has said yes, and is looked at
  Reopening, // the old primary takes writes again
  Over,
};
BOOST_DESCRIBE_ENUM(SwitchoverPhase, Greeting, Draining, Closing, Following, Promoting, Adopting,
                    Reopening, Over)

// Of what the servers were asked to do in this phase.
enum class TaskState : std::uint8_t { Running, Done, Failed };

struct SwitchoverFacts {
  TaskState task = TaskState::Running;
  bool drained = false;     // nothing is under way on the old primary
  bool source_lost = false; // the old primary is not there any more, as health says
  bool target_lost = false;
  bool target_writable = false; // health has seen it so
  bool late = false;            // the operator's time is over
  bool promotion_late = false;  // promote_timeout, since the target was told
};

enum class SwitchoverEnd : std::uint8_t { None, Done, Late, SourceLost, TargetLost, Failed };
BOOST_DESCRIBE_ENUM(SwitchoverEnd, None, Done, Late, SourceLost, TargetLost, Failed)

struct SwitchoverStep {
  SwitchoverPhase phase = SwitchoverPhase::Greeting;
  SwitchoverEnd end = SwitchoverEnd::None; // why it goes back, or how it has ended
  bool bar_target = false;                 // it is to be left out from now on
  bool operator==(const SwitchoverStep&) const = default;
};

// NOW: where it is. The same again: nothing to do but to wait.
SwitchoverStep next_step(const SwitchoverStep& now, const SwitchoverFacts& facts);

} // namespace weir::cluster
