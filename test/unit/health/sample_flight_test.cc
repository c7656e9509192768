#include "health/sample_flight.h"

#include <gtest/gtest.h>

namespace weir::health {
namespace {

SampleFlight after_round_trips_of(std::int64_t time) {
  SampleFlight flight;
  for (const std::int64_t taken : {20 * time, 2 * time, 3 * time, time}) {
    flight.on_sent(1);
    flight.on_answered(1 + taken);
  }
  return flight;
}

TEST(SampleFlight, ANearServerGetsOneSampleAtATime) {
  SampleFlight flight = after_round_trips_of(SampleFlight::kDistant - 1);
  flight.on_sent(1000);
  EXPECT_EQ(flight.next_at(), INT64_MAX);
}

TEST(SampleFlight, ADistantServerGetsSeveralSpreadOverARoundTrip) {
  SampleFlight flight = after_round_trips_of(8000);
  std::int64_t now = 100'000;
  for (std::size_t sent = 1; sent < SampleFlight::kMaxUnanswered; ++sent) {
    flight.on_sent(now);
    EXPECT_EQ(flight.next_at(), now += 1000);
  }
  flight.on_sent(now);
  EXPECT_EQ(flight.next_at(), INT64_MAX);
  EXPECT_EQ(flight.on_answered(108'000), 100'000);
  EXPECT_EQ(flight.oldest(), 101'000);
  flight.reset();
  EXPECT_FALSE(flight.is_distant());
}

} // namespace
} // namespace weir::health
