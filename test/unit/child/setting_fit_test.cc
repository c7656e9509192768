#include "child/pool/setting_fit.h"

#include <gtest/gtest.h>

namespace weir::child {
namespace {

using namespace std::chrono_literals;

TEST(SettingFitTest, only_the_same_names_suit) {
  constexpr parser::SettingBits kOwn = 1;
  EXPECT_EQ(setting_fit(kOwn, kOwn, ~kOwn), SettingFit::Suits);
  EXPECT_EQ(setting_fit(0, kOwn, ~kOwn), SettingFit::Lacks);
  EXPECT_EQ(setting_fit(kOwn | 2U, kOwn, ~kOwn), SettingFit::Foreign);
}

TEST(SettingFitTest, a_session_converts_again_only_if_waiting_does_not_help) {
  struct Case {
    const char* what = nullptr;
    Conversion facts;
    bool converts = false;
  };
  for (const Case& one : {
           Case{"the first time", {true, 0s, 0s, 0s, true}, true},
           Case{"a suitable one is busy", {false, 0s, 0s, 0s, false}, false},
           Case{"suitable ones keep coming free", {false, 9s, 0s, 10ms, false}, false},
           Case{"a suitable one was idle for long", {false, 0s, 0s, 9s, false}, false},
           Case{"the suitable ones are stalled", {false, 1s, 0s, 1s, false}, true},
           Case{"no client needs the idle one", {false, 0s, 5s, 0s, false}, true},
           Case{"none suits", {false, 0s, 0s, std::nullopt, false}, true},
           Case{"a sibling may have one", {false, 0s, 0s, std::nullopt, true}, false},
           Case{"no sibling has given one", {false, 500ms, 0s, std::nullopt, true}, true},
       })
    EXPECT_EQ(may_convert(one.facts), one.converts) << one.what;
}

} // namespace
} // namespace weir::child
