#include "watchdog/agreement/records.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

Agreed some_agreed() {
  Agreed agreed;
  agreed.nodes = {{true, false, true}, {}, {false, true, false}};
  agreed.lost = 0;
  agreed.candidate = 1;
  agreed.served = {{2, "abc-1"}};
  agreed.revoked = {{1, Membership::RevokedShutdown}};
  agreed.serial = 8;
  agreed.log = {{7, What::Down, 0, -1, -1, "", "", 44},
                {8, What::Promote, 1, 0, 2, "abc-1", "failover", 44}};
  return agreed;
}

MemberRecord some_member() {
  MemberRecord member;
  member.name = "a:9999 Linux a";
  member.host = "a";
  member.port = 9999;
  member.wd_port = 9000;
  member.priority = 3;
  member.stands = false;
  member.reached = false;
  member.primary = 1;
  member.knows = 12;
  member.nodes = {{Seen::Up, 1}, {Seen::Down, 4}, {Seen::Unknown, 1}};
  member.wish = {"t", What::Detach, 1, -1, "admin"};
  return member;
}

TEST(records, come_back_as_they_went) {
  EXPECT_EQ(agreed_in(to_text(some_agreed())), some_agreed());
  EXPECT_EQ(agreed_in(to_text(Agreed{})), Agreed{});
  EXPECT_EQ(member_in(to_text(some_member())), some_member());
  EXPECT_EQ(member_in(to_text(MemberRecord{})), MemberRecord{});
  EXPECT_EQ(leader_in(to_text(LeaderRecord{2, true})), (LeaderRecord{2, true}));
}

// What a newer pgweir adds is no reason to understand nothing.
TEST(records, unknown_fields_do_no_harm) {
  EXPECT_EQ(leader_in(R"({"member":1,"colour":"blue"})"), (LeaderRecord{1, false}));
  EXPECT_EQ(member_in(R"({"name":"a","nodes":[{"sees":"Up","x":[1]}]})")->sees(0), Seen::Up);
}

TEST(records, what_nobody_can_have_meant_is_refused) {
  for (const char* text :
       {"", "{", "[]", "null", "7", R"({"member":-1})", R"({"member":1000})", R"({"member":"1"})",
        R"({"clean":true})", R"({"member":1,"clean":1})", R"({"member":1} x)"}) {
    EXPECT_FALSE(leader_in(text)) << text;
  }
  for (const char* text : {R"({"nodes":[1]})", R"({"nodes":{}})", R"({"nodes":[{"sees":"Blue"}]})",
                           R"({"port":70000})", R"({"nodes":[{"reports":0}]})",
                           R"({"wish":{"node":500}})", R"({"wish":1})"}) {
    EXPECT_FALSE(member_in(text)) << text;
  }
  for (const char* text :
       {R"({"serial":-1})", R"({"serial":1.5})",
        R"({"serial":3,"log":[{"serial":1},{"serial":3}]})", R"({"serial":4,"log":[{"serial":3}]})",
        R"({"revoked":[{"member":200}]})"}) {
    EXPECT_FALSE(agreed_in(text)) << text;
  }
  EXPECT_FALSE(member_in(std::string(100000, '[')));
  EXPECT_FALSE(member_in("{\"name\":\"" + std::string(2000, 'x') + "\"}"));
}

// Names come from operators and configurations.
TEST(records, any_text_can_be_written) {
  MemberRecord member = some_member();
  member.wish.who = "J\xf6rg\n\"\\" + std::string(1000, 'x');
  const auto back = member_in(to_text(member));
  ASSERT_TRUE(back);
  EXPECT_EQ(back->wish.who.substr(0, 7), "J?rg?\"\\");
}

TEST(records, cut_anywhere_they_are_refused) {
  for (const std::string& text : {to_text(some_agreed()), to_text(some_member())}) {
    for (std::size_t n = 0; n < text.size(); ++n) {
      EXPECT_FALSE(agreed_in(text.substr(0, n)));
      EXPECT_FALSE(member_in(text.substr(0, n)));
    }
  }
}

} // namespace
} // namespace weir::watchdog
