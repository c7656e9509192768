#include "child/state/search_path.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

using Path = std::vector<std::string>;

TEST(SearchPath, AsTheServerShowsIt) {
  EXPECT_EQ(split_path("\"$user\", public", "u"), (Path{"u", "public"}));
  EXPECT_EQ(split_path("a,b ,  c", "u"), (Path{"a", "b", "c"}));
  EXPECT_EQ(split_path("\"a, \"\"b\", \"C\"", "u"), (Path{"a, \"b", "C"}));
  EXPECT_EQ(split_path("", "u"), Path{});
  EXPECT_EQ(split_path("App,\tShared,\n$USER", "u"), (Path{"app", "shared", "u"}));
  const std::string start(62, 'a');
  EXPECT_EQ(split_path(start + "bc", "u"), Path{start + "b"});
  EXPECT_EQ(split_path(start + "\xC3\xA9", "u"), Path{start});
}

TEST(SearchPath, OnlyWhatCannotBeMistakenIsReadFromASet) {
  EXPECT_EQ(path_of_literal("other, public", "u"), (Path{"other", "public"}));
  EXPECT_EQ(path_of_literal("$user,public", "u"), (Path{"u", "public"}));
  EXPECT_EQ(path_of_literal("", "u"), Path{});
  EXPECT_EQ(path_of_literal("Other, \"A-\"\"b\",\"$user\"", "u"), (Path{"other", "A-\"b", "u"}));
  EXPECT_EQ(path_of_literal(std::string(64, 'a'), "u"), Path{std::string(63, 'a')});
  for (const char* literal : {"a;b", "a\tb", "caf\xC3\xA9", "a'b", "a\"", "a\"B\"", "\"a"}) {
    EXPECT_FALSE(path_of_literal(literal, "u").has_value()) << literal;
  }
}

} // namespace
} // namespace weir::child
