#include "common/base/endpoint.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir {
namespace {

TEST(Endpoints, TheRoleAndThenTheTimelineDecideWhichConnectionsStay) {
  using enum Purpose;
  using enum Standing;
  constexpr Sighting kOld{1, 7, 1, false};
  constexpr Sighting kNew{2, 7, 2, false};
  constexpr Sighting kStranger{3, 8, 9, false};
  constexpr Sighting kWithoutTimeline{4, 0, 0, false};
  constexpr Sighting kStandby{5, 7, 0, true};
  constexpr Sighting kOtherStandby{6, 7, 0, true};
  const struct {
    Sighting own;
    Sighting found;
    Purpose purpose;
    Standing moved;
    Standing balanced;
  } rows[] = {
      {kOld, kOld, Writer, Current, Current},
      {{}, kNew, Writer, Current, Current},
      {kOld, {}, Writer, Current, Current},
      {kOld, kNew, Writer, Superseded, Superseded},
      {kOld, kNew, Any, Superseded, Superseded},
      {kNew, kOld, Writer, Current, Current},
      {kOld, kStranger, Writer, Left, Current},
      {kOld, kWithoutTimeline, Any, Left, Current},
      {kStandby, kNew, Writer, Superseded, Superseded},
      {kNew, kStandby, Writer, Current, Current},
      {kStandby, kNew, Any, Left, Current},
      {kNew, kStandby, Any, Left, Current},
      {kStandby, kNew, Reader, Left, Current},
      {kNew, kStandby, Reader, Left, Left},
      {kStandby, kOtherStandby, Any, Current, Current},
      {kStandby, kOtherStandby, Writer, Current, Current},
  };
  for (const auto& row : rows) {
    SCOPED_TRACE(&row - rows);
    EXPECT_EQ(standing_of(row.own, {row.found, true, false}, row.purpose), row.moved);
    EXPECT_EQ(standing_of(row.own, {row.found, true, true}, row.purpose), row.balanced);
  }
}

TEST(Endpoints, OnlyAReturnToAServerShowsABalancer) {
  SightingHistory history;
  for (ServerId server = 1; server <= 20; ++server) {
    for (const ServerId seen : {server, ServerId{0}, server}) history.add(seen, 1000);
  }
  EXPECT_FALSE(history.balances(1000));
  history.add(18, 2000);
  EXPECT_TRUE(history.balances(2000));
  history.add(18, 9000);
  EXPECT_FALSE(history.balances(2000 + SightingHistory::kMemoryMs));
}

TEST(Endpoints, ARowShowsTheServerAndWhetherItsAddressIsForwarded) {
  std::vector<std::string_view> row{"f", "10", "10.0.0.5", "5432", "0000000A0000000000000001",
                                    "-2"};
  const Sighting server{parse_server_id("10"), UINT64_MAX - 1, 10, false};
  EXPECT_EQ(parse_sighting(row, "10.0.0.5", 5432), (ServerEndpoint{server, false}));
  EXPECT_EQ(parse_sighting(row, "10.96.0.1", 5432), (ServerEndpoint{server, true}));
  EXPECT_TRUE(parse_sighting(row, "10.0.0.5", 5000).forwarded);
  EXPECT_TRUE(parse_sighting(row, "/run/haproxy", 5432).forwarded);
  row = {"t", "10", "", ""};
  EXPECT_EQ(parse_sighting(row, "/tmp", 5432), (ServerEndpoint{{server.id, 0, 0, true}, false}));
  EXPECT_EQ(parse_sighting({}, "/tmp", 5432), ServerEndpoint{});
}

TEST(SightingLimit, a_rejection_lowers_the_detail_for_a_while_and_is_reported_once) {
  constexpr std::int64_t kMemory = SightingLimit::kMemoryMs;
  SightingLimit limit;
  EXPECT_EQ(limit.detail(1), SightingDetail::Full);
  EXPECT_TRUE(limit.on_rejected(1));
  EXPECT_EQ(limit.detail(kMemory), SightingDetail::RoleOnly);
  EXPECT_EQ(limit.detail(kMemory + 1), SightingDetail::Full);

  EXPECT_FALSE(limit.on_rejected(kMemory + 1));
  EXPECT_EQ(limit.detail(kMemory + 2), SightingDetail::RoleOnly);
  EXPECT_TRUE(limit.on_rejected(kMemory + 2));
  EXPECT_EQ(limit.detail(kMemory + 3), SightingDetail::None);
  EXPECT_EQ(limit.detail(3 * kMemory), SightingDetail::Full);
}

} // namespace
} // namespace weir
