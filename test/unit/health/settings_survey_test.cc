#include "health/settings_survey.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

using enum CheckQuery;
using Queries = std::vector<CheckQuery>;

// The queries that one check runs.
Queries run_check(SettingsSurvey& survey, const std::string& version, int second) {
  const Monotonic now = Monotonic{} + std::chrono::seconds(100 + second);
  const LibpqResult result(PQmakeEmptyPGresult(nullptr, PGRES_TUPLES_OK));
  Queries due{Defaults, Clients};
  survey.postpone(due, now);
  for (const CheckQuery query : survey.on_version(version, now)) due.push_back(query);
  for (const CheckQuery query : due) survey.keep(query, result.get());
  return due;
}

TEST(SettingsSurvey, SettingsAreReadAgainAfterAChangeOrTheirLifetime) {
  SettingsSurvey survey;
  EXPECT_EQ(run_check(survey, "a", 0), (Queries{Defaults, Clients}));
  EXPECT_EQ(run_check(survey, "a", 1), Queries{Clients});
  EXPECT_EQ(run_check(survey, "b", 2), (Queries{Clients, Defaults}));
  EXPECT_EQ(run_check(survey, "b", 11), Queries{Clients});
  EXPECT_EQ(run_check(survey, "b", 12), (Queries{Defaults, Clients}));
}

TEST(SettingsSurvey, WithoutAVersionEachCheckReadsThem) {
  SettingsSurvey survey;
  run_check(survey, "a", 0);
  EXPECT_EQ(run_check(survey, "", 1), (Queries{Clients, Defaults}));
  EXPECT_EQ(run_check(survey, "", 2), (Queries{Defaults, Clients}));
}

} // namespace
} // namespace weir::health
