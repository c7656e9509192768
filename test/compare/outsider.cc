#include "test/compare/outsider.h"

#include <chrono>

namespace weir::compare {
namespace {

// For a lock that is not going to be released. Beside the direct session, that is every lock.
constexpr const char* kShortTimeout = "5ms";
// Where the direct side did not wait. pgweir's own catalog queries hold locks for a moment, like
// those of any other client, but the idle session would hold its lock for longer than this.
constexpr std::chrono::seconds kPatience{5};
constexpr const char* kLongTimeout = "4s";

bool timed_out(const Heard& heard) {
  return !heard.answers.empty() && heard.answers.back().sqlstate == "55P03";
}

} // namespace

Outsider::Outsider(const World& world)
    : one_(world.on_primary(0)), other_(world.on_primary(1)), observer_(world.on_primary(1)) {}

void Outsider::start(Side& side, const Move& move, const char* lock_timeout) {
  side.speaker.connection().must(
      std::string("SET lock_timeout = '") + lock_timeout +
      "'; SET synchronous_commit = " + (move.action == Action::AsyncCommit ? "off" : "local"));
  side.speaker.start(move.step.statements.front().sql);
  side.busy = true;
}

Heard Outsider::await(Side& side, Until until) {
  const std::string is_blocked = "SELECT pg_catalog.pg_blocking_pids(" +
                                 std::to_string(PQbackendPID(side.speaker.connection().raw())) +
                                 ") <> '{}'";
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (side.busy && !side.speaker.has_answer(std::chrono::milliseconds(2))) {
    const bool is_patient = until == Until::Answered && std::chrono::steady_clock::now() < deadline;
    if (is_patient || observer_.value(is_blocked) != "t") continue;
    Heard waiting;
    waiting.stuck = true;
    return waiting;
  }
  side.busy = false;
  return side.speaker.hear();
}

// The direct side goes first, so that the session's next read follows the commit in its database at
// once, and no later commit flushes an asynchronous one.
Outsider::Outcome Outsider::run(const Move& move) {
  const bool queues = move.action == Action::Queue;
  Outcome outcome;
  start(other_, move, queues ? "0" : kShortTimeout);
  outcome.other = await(other_, queues ? Until::AnsweredOrBlocked : Until::Answered);
  start(one_, move, other_.busy ? "0" : timed_out(outcome.other) ? kShortTimeout : kLongTimeout);
  outcome.one = await(one_, other_.busy ? Until::AnsweredOrBlocked : Until::Answered);
  return outcome;
}

Outsider::Outcome Outsider::look() {
  Outcome outcome;
  outcome.other = await(other_, Until::AnsweredOrBlocked);
  outcome.one = await(one_, other_.busy ? Until::AnsweredOrBlocked : Until::Answered);
  return outcome;
}

Outsider::Outcome Outsider::finish() {
  Outcome outcome;
  outcome.other = await(other_, Until::Answered);
  outcome.one = await(one_, Until::Answered);
  return outcome;
}

bool had_to_wait(const Heard& heard) {
  return heard.stuck || timed_out(heard);
}

std::string difference(const Outsider::Outcome& outcome, bool shape_only) {
  if (had_to_wait(outcome.one) != had_to_wait(outcome.other))
    return had_to_wait(outcome.other) ? "the outsider does not wait for the session"
                                      : "the outsider waits only beside pgweir";
  if (outcome.one.stuck && outcome.other.stuck) return "";
  return difference(outcome.one, outcome.other, shape_only);
}

} // namespace weir::compare
