#include "common/base/error.h"

#include <gtest/gtest.h>

namespace weir {
namespace {

TEST(ErrorLine, joins_the_detail_and_the_hint) {
  const struct {
    const char* detail;
    const char* hint;
    const char* line;
  } cases[] = {
      {"", "", "failed"},
      {"in line 3", "", "failed (in line 3)"},
      {"", "Try again.", "failed (Try again.)"},
      {"in line 3", "Try again.", "failed (in line 3; Try again.)"},
      {"It is full.", "Try again.", "failed (It is full. Try again.)"},
      {"two\nlines", "", "failed (two lines)"},
  };
  for (const auto& [detail, hint, line] : cases)
    EXPECT_EQ(make_error("XX000", "failed", detail, hint).one_line(), line);
}

} // namespace
} // namespace weir
