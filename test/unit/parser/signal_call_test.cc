#include "parser/signal_call.h"

#include <gtest/gtest.h>

namespace weir::parser {
namespace {

TEST(SignalCall, accepted_forms) {
  const std::pair<const char*, SignalCall> cases[] = {
      {"SELECT pg_cancel_backend(7)", {Signal::Cancel, 0, 7, false}},
      {"/* a */ select PG_CATALOG.pg_cancel_backend($2) ok;", {Signal::Cancel, 2, 0, false}},
      {"SELECT pg_terminate_backend(('7'::int4), 100) AS \"a\"", {Signal::Terminate, 0, 7, true}},
      {"SELECT * FROM pg_cancel_backend(CAST($1::text AS int))", {Signal::Cancel, 1, 0, true}},
  };
  for (const auto& [text, call] : cases) EXPECT_EQ(read_signal_call(text), call) << text;
  EXPECT_TRUE(read_signal_call("BEGIN; SELECT pg_cancel_backend(7); COMMIT", 1));
}

TEST(SignalCall, other_forms_are_left_to_the_server) {
  for (const char* text :
       {"SELECT pg_cancel_backend(7) WHERE false", "SELECT pg_cancel_backend(7 + 1)",
        "SELECT pg_cancel_backend(7), 1", "SELECT pg_cancel_backend(7)::text",
        "SELECT pg_cancel_backend(7::bigint)", "SELECT pg_cancel_backend(7.5)",
        "SELECT pg_cancel_backend(4294967303)", "SELECT other.pg_cancel_backend(7)",
        "SELECT pg_cancel_backend(7) ISNULL", "SELECT pg_cancel_backend(7, 1)",
        "SELECT pg_cancel_backend(7) LIMIT 0", "EXPLAIN SELECT pg_cancel_backend(7)", ""})
    EXPECT_FALSE(read_signal_call(text)) << text;
}

} // namespace
} // namespace weir::parser
