#include "child/state/local_settings.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

using What = LocalSettings::What;

TEST(LocalSettings, TheLatestChangeCountsUntilItIsUndone) {
  LocalSettings locals;
  locals.add({What::Value, "app.a", "1"});
  locals.add({What::Value, "app.a", "2"});
  EXPECT_FALSE(locals.affects_names());
  locals.add({What::Value, "role", "ann"});
  locals.add({What::OfSession, "", ""}); // RESET ALL
  EXPECT_EQ(locals.latest("app.a")->what, What::OfSession);
  EXPECT_EQ(locals.latest("role")->value, "ann");
  EXPECT_TRUE(locals.affects_names());

  locals.truncate(2);
  EXPECT_EQ(locals.latest("app.a")->value, "2");
  EXPECT_EQ(locals.latest("role"), nullptr);
  EXPECT_FALSE(locals.affects_names());
  locals.truncate(1);
  EXPECT_EQ(locals.latest("app.a")->value, "1");
  locals.truncate(0);
  EXPECT_EQ(locals.latest("app.a"), nullptr);
  EXPECT_EQ(locals.memory(), 0U);
}

} // namespace
} // namespace weir::child
