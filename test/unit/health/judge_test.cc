#include "health/judge.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <string>
#include <string_view>

#include "common/base/enum_text.h"

namespace weir::health {
namespace {

using shmem::Answer;
using shmem::Belief;

// What both connections say together, for every pair. Columns: nothing kept, it answers, it is
// late, it went silent.
struct Pair {
  Answer fresh;
  Finding found[4];
};
constexpr Kept kKept[] = {Kept::None, Kept::Answers, Kept::Late, Kept::Silent};

constexpr Pair kPairs[] = {
    {Answer::None, {Finding::Nothing, Finding::Good, Finding::Late, Finding::Silent}},
    {Answer::Ok, {Finding::Good, Finding::Good, Finding::Good, Finding::Good}},
    {Answer::Saturated, {Finding::Full, Finding::Full, Finding::Full, Finding::Full}},
    {Answer::Starting,
     {Finding::Starting, Finding::Starting, Finding::Starting, Finding::Starting}},
    {Answer::Stopping,
     {Finding::Starting, Finding::Starting, Finding::Starting, Finding::Starting}},
    {Answer::Refused, {Finding::Refused, Finding::Closed, Finding::Refused, Finding::Refused}},
    {Answer::Silent, {Finding::Silent, Finding::Closed, Finding::Silent, Finding::Silent}},
    {Answer::Error, {Finding::Good, Finding::Good, Finding::Good, Finding::Good}},
    {Answer::BadCredentials, {Finding::Good, Finding::Good, Finding::Good, Finding::Good}},
    {Answer::Unresolved, {Finding::Nothing, Finding::Good, Finding::Late, Finding::Silent}},
    {Answer::Garbled, {Finding::Garbled, Finding::Closed, Finding::Garbled, Finding::Garbled}},
};

TEST(Find, EveryPair) {
  std::size_t answers = 0;
  boost::mp11::mp_for_each<boost::describe::describe_enumerators<Answer>>([&](auto enumerator) {
    ++answers;
    const auto* row = std::find_if(std::begin(kPairs), std::end(kPairs), [&](const Pair& pair) {
      return pair.fresh == enumerator.value;
    });
    ASSERT_NE(row, std::end(kPairs)) << enumerator.name;
    for (std::size_t i = 0; i < 4; ++i)
      EXPECT_EQ(find(kKept[i], row->fresh), row->found[i]) << enumerator.name << ", column " << i;
  });
  EXPECT_EQ(answers, std::size(kPairs));
}

// One letter a finding, a tenth of a second apart: . good, f full, l late, c closed, s starting, r
// refused, g garbled, q silent,
// - nothing. What is believed after each: U up, D down, ? doubtful, 0 unknown.
std::string believed(const std::string& findings, const Rules& rules) {
  const std::string letters = "-.flcsrgq";
  constexpr Finding kFindings[] = {Finding::Nothing, Finding::Good,    Finding::Full,
                                   Finding::Late,    Finding::Closed,  Finding::Starting,
                                   Finding::Refused, Finding::Garbled, Finding::Silent};
  NodeHealth health;
  std::string out;
  std::int64_t now = 1000;
  for (const char letter : findings) {
    health = judge(health, kFindings[letters.find(letter)], rules, now, now);
    now += 100;
    out += "0U?D"[static_cast<std::size_t>(health.belief)];
  }
  return out;
}

struct Story {
  const char* what;
  Rules rules;
  const char* findings;
  const char* believed;
};

TEST(Judge, Stories) {
  const Rules none;
  const Rules two{.retries = 2, .rise = 2};
  for (const Story& story : {
           Story{"well from the first answer", two, "..", "UU"},
           Story{"nothing is known yet", two, "--.", "00U"},
           Story{"down from the start", two, "rrr", "??D"},
           Story{"refused, without retries", none, ".r", "UD"},
           Story{"refused, two are forgiven", two, ".rrrr", "U??DD"},
           Story{"a good answer begins anew", two, ".rr.rr.", "U??U??U"},
           Story{"silence is forgiven once at least", none, ".qq", "U?D"},
           Story{"so is nonsense", none, ".gg", "U?D"},
           Story{"silence, then refused", none, ".qr", "U?D"},
           Story{"silence with retries", two, ".qqq", "U??D"},
           Story{"late is never a verdict", none, ".lllllll.", "U???????U"},
           Story{"nor is a server that answers those it has", none, ".ccccccc.", "U???????U"},
           Story{"no slot is free", none, ".fff.", "UUUUU"},
           Story{"... for the first check", none, "f", "U"},
           Story{"a full server lives", two, ".rrrff", "U??DDU"},
           Story{"a restart", two, ".sssrsss.", "U???????U"},
           Story{"it starts and starts", {.startup_ms = 500}, ".ssssssss.", "U?????DDDU"},
           Story{"... without limit", {.startup_ms = 0}, ".ssssssss.", "U????????U"},
           Story{"a shutdown counts as a failure",
                 {.retries = 5, .shutdown_is_failure = true},
                 ".s",
                 "UD"},
           Story{"... or is over already", {.retries = 5, .shutdown_is_failure = true}, ".r", "UD"},
           Story{
               "... but silence is none", {.retries = 5, .shutdown_is_failure = true}, ".q", "U?"},
           Story{"back after two good checks", two, ".rrr..", "U??DDU"},
           Story{"it flaps", two, ".rrr.r.r.r..", "U??DDDDDDDDU"},
           Story{"down stays down while it starts", two, ".rrrss.", "U??DDDD"},
           Story{"down stays down by what proves nothing", two, ".rrrlc-", "U??DDDD"},
       }) {
    EXPECT_EQ(believed(story.findings, story.rules), story.believed) << story.what;
  }
}

// TOOK_MS: from each question to what it showed.
std::string told(std::initializer_list<Finding> findings, const Rules& rules,
                 std::int64_t took_ms = 0) {
  NodeHealth health = judge({}, Finding::Good, rules, 1000, 1000);
  std::int64_t now = 10000;
  for (const Finding finding : findings) {
    now += 700;
    health = judge(health, finding, rules, now, now - took_ms);
  }
  return evidence(health, rules, now);
}

TEST(Evidence, Words) {
  const Rules two{.retries = 2, .rise = 3};
  EXPECT_EQ(told({}, two), "");
  EXPECT_EQ(told({Finding::Refused}, {}), "1 of 1 check refused in 0.0 s");
  EXPECT_EQ(told({Finding::Refused}, two), "1 of 3 checks refused in 0.0 s");
  EXPECT_EQ(told({Finding::Silent}, {}, 3000), "1 of 2 checks got no response in 3.0 s")
      << "from the first question on";
  EXPECT_EQ(told({Finding::Refused, Finding::Refused, Finding::Refused}, two),
            "3 of 3 checks refused in 1.4 s");
  EXPECT_EQ(told({Finding::Silent, Finding::Silent}, {}), "2 of 2 checks got no response in 0.7 s");
  EXPECT_EQ(told({Finding::Refused, Finding::Refused, Finding::Refused, Finding::Good}, two),
            "it responds again: 1 of 3 required checks succeeded");
  EXPECT_EQ(told({Finding::Starting, Finding::Starting}, {.startup_ms = 600}),
            "starting up or shutting down for 0.7 s");
  EXPECT_EQ(told({Finding::Full}, {}), "all of its connection slots are in use");
  for (const Finding finding :
       {Finding::Late, Finding::Closed, Finding::Starting, Finding::Garbled})
    EXPECT_NE(told({finding}, two), "");
}

TEST(Judge, WordsForAllButOk) {
  for (const Answer answer :
       {Answer::None, Answer::Saturated, Answer::Starting, Answer::Stopping, Answer::Refused,
        Answer::Silent, Answer::BadCredentials, Answer::Unresolved, Answer::Garbled}) {
    EXPECT_NE(std::string_view(answer_text(answer)), "") << enum_name(answer);
  }
  EXPECT_EQ(std::string_view(answer_text(Answer::Ok)), "");
}

struct Refusal {
  const char* sqlstate;
  Answer answer;
};

TEST(HasRoom, only_where_the_list_is_clearly_short) {
  EXPECT_TRUE(has_room(10, 100, 3));
  EXPECT_TRUE(has_room(92, 100, 3));
  EXPECT_FALSE(has_room(93, 100, 3)) << "some that come or go are in no list";
  EXPECT_FALSE(has_room(97, 100, 3));
  EXPECT_FALSE(has_room(-1, 100, 3)) << "not told";
  EXPECT_FALSE(has_room(10, 0, 0));
}

TEST(AnswerOfSqlstate, Table) {
  for (const Refusal& row : {
           Refusal{"53300", Answer::Saturated},      // too many clients
           Refusal{"57P03", Answer::Starting},       // cannot connect now
           Refusal{"57P01", Answer::Stopping},       // an administrator's shutdown
           Refusal{"57P02", Answer::Stopping},       // a crash
           Refusal{"57P04", Answer::Error},          // the database was dropped
           Refusal{"57P05", Answer::Error},          // idle too long
           Refusal{"28000", Answer::BadCredentials}, // pg_hba.conf does not let the user in
           Refusal{"28P01", Answer::BadCredentials}, // a wrong password
           Refusal{"3D000", Answer::BadCredentials}, // no such database
           Refusal{"42501", Answer::BadCredentials}, // no right to connect
           Refusal{"53200", Answer::Error},          // out of memory
           Refusal{"57014", Answer::Error},          // cancelled
           Refusal{"XX000", Answer::Error},          // an internal error
           Refusal{"08P01", Answer::Error},          // a violation of the protocol
           Refusal{"", Answer::Error},
           Refusal{"5", Answer::Error},
       }) {
    EXPECT_EQ(answer_of_sqlstate(row.sqlstate), row.answer) << row.sqlstate;
  }
}

TEST(TlsFailure, is_distinguished_from_a_dead_server) {
  const std::string prefix = "connection to server at \"127.0.0.1\", port 1 failed: ";
  for (const char* cause : {"SSL error: certificate verify failed",
                            "server does not support SSL, but SSL was required"})
    EXPECT_TRUE(is_tls_failure(prefix + cause, false)) << cause;
  for (const char* cause : {"server closed the connection unexpectedly",
                            "received invalid response to SSL negotiation: H"})
    EXPECT_FALSE(is_tls_failure(prefix + cause, false)) << cause;
  EXPECT_TRUE(is_tls_failure(prefix + "server closed the connection unexpectedly", true));
  EXPECT_FALSE(is_tls_failure(prefix + "SSL error " + prefix + "Connection refused", true));
}

} // namespace
} // namespace weir::health
