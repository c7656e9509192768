#include "common/auth/saslprep.h"

#include <gtest/gtest.h>

namespace weir::auth {
namespace {

TEST(SaslprepLimit, ALongerPasswordIsUsedAsItIs) {
  const std::string numeral = "\u2168";
  const std::string padding(1024 - numeral.size(), 'a');
  EXPECT_EQ(saslprep(padding + numeral), padding + "IX");
  EXPECT_EQ(saslprep(padding + numeral + 'a'), padding + numeral + 'a');
}

} // namespace
} // namespace weir::auth
