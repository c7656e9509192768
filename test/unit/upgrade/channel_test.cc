#include "upgrade/link/channel.h"

#include <gtest/gtest.h>

#include <thread>

namespace weir::upgrade {
namespace {

constexpr Milliseconds kPatience{30'000};

TEST(Channel, carries_a_packet_that_exceeds_its_buffer) {
  auto [one, other] = Channel::pair().value();
  auto [passed, kept] = Channel::pair().value();
  std::string bytes(5'000'000, 'x');
  bytes.back() = 'y';
  const std::jthread sender(
      [&] { EXPECT_TRUE(one.send(Word::Sessions, bytes, std::array{passed.fd()}, kPatience)); });
  Packet packet = other.receive(kPatience).value_or(Packet{});
  EXPECT_EQ(packet.word, Word::Sessions);
  EXPECT_TRUE(packet.bytes == bytes);
  EXPECT_TRUE(Channel(packet.take_fd(0)).send(Word::Done));
  EXPECT_EQ(kept.receive().value_or(Packet{}).word, Word::Done);
  EXPECT_FALSE(packet.take_fd(1).valid());
}

TEST(Channel, tells_silence_from_the_end) {
  auto [one, other] = Channel::pair().value();
  EXPECT_FALSE(other.receive());
  EXPECT_FALSE(other.ended());
  one.send(Word::Leave);
  one = {};
  EXPECT_EQ(other.receive().value_or(Packet{}).word, Word::Leave);
  EXPECT_FALSE(other.receive());
  EXPECT_TRUE(other.ended());
  EXPECT_FALSE(other.send(Word::Hold));
}

} // namespace
} // namespace weir::upgrade
