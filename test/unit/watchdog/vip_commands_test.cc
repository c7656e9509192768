// Which commands hold the virtual address, from Pgpool-II's parameters.
#include "watchdog/vip/vip_commands.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

constexpr const char* kLease = " valid_lft 2 preferred_lft 2\n";

VipCommands commands(const VipSettings& settings, const VipPlace& place = {"eth1", true}) {
  const auto made = vip_commands(settings, place);
  EXPECT_TRUE(made) << made.error().one_line();
  return made.value_or(VipCommands{});
}

TEST(VipCommands, OwnOnesLeaseTheAddressFromTheKernel) {
  const VipCommands own = commands({"10.0.0.9"});
  EXPECT_TRUE(own.leased);
  EXPECT_TRUE(own.holder.ends_with("\nexec ip -force -batch -")) << own.holder;
  EXPECT_TRUE(own.holder.starts_with("PATH='/sbin':$PATH:")) << own.holder;
  EXPECT_EQ(own.renewal, std::string("addr replace 10.0.0.9/32 dev eth1") + kLease);
  EXPECT_EQ(own.goodbye, "addr del 10.0.0.9/32 dev eth1\n");
  EXPECT_NE(own.announce.find("arping -q -c 1 -w 1 -U -I eth1 10.0.0.9 && "), std::string::npos)
      << own.announce;
  EXPECT_TRUE(
      commands({"10.0.0.9"}, {"eth1", false}).holder.ends_with("exec sudo -n ip -force -batch -"));
  const VipCommands six = commands({"fd00::9"});
  EXPECT_EQ(six.renewal, std::string("addr replace fd00::9/128 dev eth1 nodad") + kLease);
  EXPECT_EQ(six.announce, "");
}

TEST(VipCommands, WhatIsNoAddressOrHasNoPlaceIsRefused) {
  for (const char* address : {"", "host", "10.0.0.9; reboot", "10.0.0.9/24", "10.0.0"})
    EXPECT_FALSE(vip_commands({address}, {"eth0"})) << address;
  const auto nowhere = vip_commands({"10.0.0.9"}, {""});
  ASSERT_FALSE(nowhere);
  EXPECT_NE(nowhere.error().hint.find("if_up_cmd"), std::string::npos);
}

TEST(VipCommands, IpAddrAddIsUnderstood) {
  VipSettings settings{"10.0.0.9"};
  settings.if_up_cmd = "/usr/bin/sudo /sbin/ip addr add $_IP_$/24 dev eth0 label eth0:0";
  settings.if_down_cmd = "/usr/bin/sudo /sbin/ip addr del $_IP_$/24 dev eth0";
  VipCommands made = commands(settings, {"", false});
  EXPECT_TRUE(made.leased);
  EXPECT_TRUE(made.holder.ends_with("exec /usr/bin/sudo /sbin/ip -force -batch -")) << made.holder;
  EXPECT_EQ(made.renewal, std::string("addr replace 10.0.0.9/24 dev eth0 label eth0:0") + kLease);
  EXPECT_NE(made.announce.find("-I eth0 10.0.0.9"), std::string::npos) << made.announce;
  EXPECT_TRUE(commands(settings).holder.ends_with("exec /sbin/ip -force -batch -"))
      << "root needs no sudo, which may not be there";
  settings.if_up_cmd = "ip a add $_IP_$/24 dev eth0 brd +";
  settings.if_down_cmd = "";
  EXPECT_EQ(commands(settings).renewal,
            std::string("addr replace 10.0.0.9/24 dev eth0 brd +") + kLease);
}

TEST(VipCommands, AllElseIsGuarded) {
  for (const char* up :
       {"aws ec2 assign-private-ip-addresses --ip $_IP_$",
        "ip addr add $_IP_$/24 dev eth0 && logger up", "ip addr add 10.0.0.10/24 dev eth0",
        "ip addr add $_IP_$/24 dev eth0 valid_lft 9", "ip link set up dev eth0",
        "sudo -u root ip addr add $_IP_$/24 dev eth0", "ip addr add $_IP_$/24"}) {
    VipSettings settings{"10.0.0.9"};
    settings.if_up_cmd = up;
    settings.if_down_cmd = "down $_IP_$";
    const VipCommands made = commands(settings);
    EXPECT_FALSE(made.leased) << up;
    EXPECT_EQ(made.renewal, "held\n");
    EXPECT_EQ(made.goodbye, "");
    EXPECT_NE(made.holder.find("\n{ down 10.0.0.9\n}"), std::string::npos) << made.holder;
    EXPECT_EQ(made.holder.find("$_IP_$"), std::string::npos);
  }
  VipSettings settings{"10.0.0.9"};
  settings.if_up_cmd = "ip addr add $_IP_$/24 dev eth0";
  settings.if_down_cmd = "ip addr del $_IP_$/24 dev eth0 && logger down";
  EXPECT_FALSE(commands(settings).leased) << "the command to give it up does more";
  settings.arping_cmd = "arping -U $_IP_$ -w 1 -I eth0";
  EXPECT_TRUE(commands(settings).announce.ends_with("\narping -U 10.0.0.9 -w 1 -I eth0"));
}

} // namespace
} // namespace weir::watchdog
