#include "health/node_addresses.h"

#include <gtest/gtest.h>

#include <vector>

namespace weir::health {
namespace {

TEST(NodeAddressesTest, AfterALookup) {
  struct Case {
    const char* what;
    NodeAddresses before;
    Addresses listed;
    NodeAddresses after;
  };
  const std::vector<Case> cases{
      {"no answer yet", {}, {}, {}},
      {"first answer", {}, {"a", "b"}, {"a", {}}},
      {"no answer after a restart", {"a", {"b"}}, {}, {"a", {"b"}}},
      {"a new first address", {"a", {}}, {"b", "a"}, {"a", {}}},
      {"moved", {"a", {}}, {"b"}, {"b", {}}},
      {"an earlier address is gone", {"a", {"b", "c"}}, {"a", "c"}, {"a", {"c"}}},
      {"back to an earlier address", {"a", {"b", "c"}}, {"b", "c"}, {"b", {"c"}}},
  };
  for (const Case& one : cases)
    EXPECT_EQ(after_lookup(one.before, one.listed), one.after) << one.what;
}

TEST(NodeAddressesTest, AfterASwitch) {
  EXPECT_EQ(after_switch({"a", {}}, "b"), (NodeAddresses{"b", {"a"}}));
  EXPECT_EQ(after_switch({"c", {"b", "a"}}, "a"), (NodeAddresses{"a", {"c", "b"}}));
}

TEST(NodeAddressesTest, WhatAnAnswerSaysAboutItsAddress) {
  using enum shmem::Answer;
  struct Case {
    shmem::Answer answer;
    bool no_server, switches;
  };
  const std::vector<Case> cases{
      {Ok, false, true},        {Saturated, false, true}, {BadCredentials, false, true},
      {Starting, false, false}, {Stopping, false, false}, {Refused, true, false},
      {Silent, true, false},    {Garbled, true, false},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(is_no_server(one.answer), one.no_server) << enum_name(one.answer);
    EXPECT_EQ(justifies_switch(one.answer), one.switches) << enum_name(one.answer);
  }
}

TEST(NodeAddressesTest, TheOldestAddressIsNotStored) {
  shmem::Observation observation;
  store_addresses({"a", {"b", "c", "d", "e", "f"}}, observation);
  EXPECT_EQ(addresses_in(observation), (NodeAddresses{"a", {"b", "c", "d", "e"}}));
  store_addresses({"b", {}}, observation);
  EXPECT_EQ(addresses_in(observation), (NodeAddresses{"b", {}}));
}

} // namespace
} // namespace weir::health
