#include "tools/deploy/bundle.h"

#include <gtest/gtest.h>

namespace weir::deploy {
namespace {

TEST(Bundle, KeepsAnyBytes) {
  const Bundle bundle{
      Bundle::For::Server, {{"conf.d/a", std::string("\xff\0\n", 3)}}, {"a", "::1"}};
  EXPECT_EQ(read_bundle(bundle_text(bundle)).value(), bundle);
}

TEST(Bundle, RefusesAPathOutsideTheDirectory) {
  for (const char* name : {"/etc/passwd", "../x", "a/../../x", "", "a/", "a\nb"})
    EXPECT_FALSE(read_bundle(bundle_text({Bundle::For::Proxy, {{name, "x"}}, {}}))) << name;
}

TEST(Bundle, RefusesATruncatedOrForeignInput) {
  const std::string text = bundle_text({Bundle::For::Proxy, {{"a", "x"}}, {}});
  for (const std::string& bad : {text.substr(0, text.size() - 3), std::string("[]"), std::string()})
    EXPECT_FALSE(read_bundle(bad)) << bad;
}

} // namespace
} // namespace weir::deploy
