#include <gtest/gtest.h>

#include "health/judge.h"

namespace weir::health {
namespace {

TEST(LoginError, only_the_last_attempt_counts) {
  const std::string prefix = "connection to server at \"127.0.0.1\", port 1 failed: ";
  const std::string refusal = prefix + "FATAL:  XX000: it broke: badly\nLOCATION:  f, f.c:1\n";
  const std::string reset = prefix + "server closed the connection unexpectedly\n";
  EXPECT_EQ(login_error(refusal).text(), "it broke: badly (SQLSTATE XX000)");
  EXPECT_EQ(login_error(reset + refusal).earlier_attempts, reset);
  EXPECT_EQ(login_error(refusal + reset).sqlstate, "");
  EXPECT_EQ(login_error(prefix + "FATAL:  no code").sqlstate, "");
  EXPECT_EQ(login_error("FATAL:  5330").sqlstate, "");
}

} // namespace
} // namespace weir::health
