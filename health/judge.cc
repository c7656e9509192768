#include "health/judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

namespace weir::health {

namespace {

using shmem::Answer;
using shmem::Belief;

// Without any answer, or with one that makes no sense, once is never enough.
int forgiven(Finding finding, const Rules& rules) {
  return finding == Finding::Refused ? rules.retries : std::max(rules.retries, 1);
}

NodeHealth good(NodeHealth health, Finding finding, const Rules& rules) {
  health.finding = finding;
  health.failures = 0;
  health.good = health.belief == Belief::Down ? health.good + 1 : 0;
  if (health.belief == Belief::Down && health.good < rules.rise) return health;
  return {Belief::Up, finding, 0, 0, 0};
}

} // namespace

Finding find(Kept kept, Answer fresh) {
  const bool answers = kept == Kept::Answers;
  switch (fresh) {
  case Answer::Ok:
  case Answer::Error:
  // a live postmaster, whatever it thinks of our password
  case Answer::BadCredentials: return Finding::Good;
  case Answer::Saturated: return Finding::Full;
  case Answer::Starting:
  case Answer::Stopping: return Finding::Starting;
  case Answer::Refused: return answers ? Finding::Closed : Finding::Refused;
  case Answer::Garbled: return answers ? Finding::Closed : Finding::Garbled;
  case Answer::Silent: return answers ? Finding::Closed : Finding::Silent;
  case Answer::Unresolved: // a name server's trouble is no node's
  case Answer::None: break;
  }
  switch (kept) {
  case Kept::None: return Finding::Nothing;
  case Kept::Answers: return Finding::Good;
  case Kept::Late: return Finding::Late;
  case Kept::Silent: return Finding::Silent;
  }
  return Finding::Nothing;
}

NodeHealth judge(const NodeHealth& before, Finding finding, const Rules& rules, std::int64_t now_ms,
                 std::int64_t asked_ms) {
  if (finding == Finding::Nothing) return before;
  if (finding == Finding::Good || finding == Finding::Full) return good(before, finding, rules);
  NodeHealth health = before;
  health.finding = finding;
  health.good = 0;
  if (health.trouble_since_ms == 0) health.trouble_since_ms = asked_ms;
  bool down = before.belief == Belief::Down;
  switch (finding) {
  case Finding::Late:
  case Finding::Closed: break;
  case Finding::Starting:
    health.failures = 0;
    down = down || rules.shutdown_is_failure ||
           (rules.startup_ms > 0 && now_ms - health.trouble_since_ms >= rules.startup_ms);
    break;
  default:
    ++health.failures;
    down = down || (finding == Finding::Refused && rules.shutdown_is_failure) ||
           health.failures > forgiven(finding, rules);
  }
  health.belief = down ? Belief::Down : Belief::Doubtful;
  return health;
}

bool has_room(int taken, int maximum, int reserved) {
  constexpr int kUnseen = 5; // those that are just coming or going are in no list
  return taken >= 0 && taken + reserved + kUnseen <= maximum;
}

std::string evidence(const NodeHealth& health, const Rules& rules, std::int64_t now_ms) {
  const double seconds =
      static_cast<double>(health.trouble_since_ms == 0 ? 0 : now_ms - health.trouble_since_ms) /
      1000;
  const auto counted = [&](const char* what) {
    const int needed = std::max(health.failures, forgiven(health.finding, rules) + 1);
    return fmt::format("{} of {} check{} {} in {:.1f} s", health.failures, needed,
                       needed == 1 ? "" : "s", what, seconds);
  };
  switch (health.finding) {
  case Finding::Nothing: return {};
  case Finding::Good:
    return health.belief == Belief::Down
               ? fmt::format("it responds again: {} of {} required checks succeeded", health.good,
                             rules.rise)
               : std::string();
  case Finding::Full: return answer_text(Answer::Saturated);
  case Finding::Late: return "it responds more slowly than usual";
  case Finding::Closed: return "it refuses new connections, but still responds on an existing one";
  case Finding::Starting:
    return health.belief == Belief::Down && seconds > 0
               ? fmt::format("starting up or shutting down for {:.1f} s", seconds)
               : std::string(answer_text(Answer::Starting));
  case Finding::Refused: return counted("refused");
  case Finding::Garbled: return counted("got an invalid response");
  case Finding::Silent: return counted("got no response");
  }
  return {};
}

const char* answer_text(shmem::Answer answer) {
  switch (answer) {
  case shmem::Answer::None: return "not checked yet";
  case shmem::Answer::Ok: return "";
  case shmem::Answer::Saturated: return "all of its connection slots are in use";
  case shmem::Answer::Starting: return "it is starting up, recovering or shutting down";
  case shmem::Answer::Stopping: return "it is shutting down";
  case shmem::Answer::Refused: return "it refuses connections";
  case shmem::Answer::Silent: return "it does not respond";
  case shmem::Answer::BadCredentials: return "the health check cannot log in";
  case shmem::Answer::Unresolved: return "its host name cannot be resolved";
  case shmem::Answer::Garbled: return "its response is not valid PostgreSQL protocol";
  case shmem::Answer::Error: return "the health check returned an error";
  }
  return "";
}

ServerError login_error(std::string_view message) {
  // "connection to server ... failed: FATAL:  28P01: password authentication failed ...\n"
  constexpr std::string_view kSeverityEnd = ":  ";
  constexpr std::size_t kCodeSize = 5;
  const std::size_t found = message.rfind("\nconnection to server");
  const std::size_t attempt = found == std::string_view::npos ? 0 : found + 1;
  const std::size_t severity_end = message.find(kSeverityEnd, attempt);
  if (severity_end == std::string_view::npos) return {};
  std::string_view rest = message.substr(severity_end + kSeverityEnd.size());
  const bool has_code =
      rest.find_first_not_of("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == kCodeSize &&
      rest.substr(kCodeSize).starts_with(": ");
  if (!has_code) return {};
  rest = rest.substr(0, rest.find('\n'));
  return {std::string(rest.substr(0, kCodeSize)), std::string(rest.substr(kCodeSize + 2)),
          std::string(message.substr(0, attempt))};
}

shmem::Answer answer_of_sqlstate(const char* sqlstate) {
  const std::string_view state(sqlstate);
  if (state == "53300") return shmem::Answer::Saturated;
  if (state == "57P03") return shmem::Answer::Starting;
  // A shutdown or a crash has ended this connection. The next one shows what has become of it.
  if (state == "57P01" || state == "57P02") return shmem::Answer::Stopping;
  if (state.starts_with("28") || state.starts_with("3D") || state.starts_with("42"))
    return shmem::Answer::BadCredentials;
  return shmem::Answer::Error;
}

std::string_view libpq_cause(std::string_view message) {
  constexpr std::string_view kPrefixEnd = " failed: ";
  const std::size_t at = message.find(kPrefixEnd);
  return at == std::string_view::npos ? message : message.substr(at + kPrefixEnd.size());
}

bool is_tls_failure(std::string_view message, bool begun) {
  const auto has = [cause = libpq_cause(message)](std::string_view words) {
    return cause.find(words) != std::string_view::npos;
  };
  if (has(std::strerror(ECONNREFUSED))) return false;
  return begun || has("SSL error") || has("SSL SYSCALL") || has("does not support SSL") ||
         has("SSL context") || has("SSL protocol") || has("certificate ") || has("private key");
}

} // namespace weir::health
