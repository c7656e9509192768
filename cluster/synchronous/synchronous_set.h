// The record that synchronous_mode stores, in the status file and in etcd. Pure.
//
// Invariant: if `names` is not empty, every commit that was acknowledged up to and on `timeline` is
// in the WAL of that timeline on a node with one of these names. sender_check.h ties each name to
// its node, synchronous_plan.h maintains the set, and commit_proof.h relies on it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/synchronous/synchronous_list.h"

namespace weir::cluster {

enum class SynchronousMode : std::uint8_t { Off, On, Strict };
SynchronousMode synchronous_mode_of(std::string_view setting);

struct SynchronousSet {
  std::uint64_t version = 0;  // one more than that of the record that it replaces
  std::uint32_t timeline = 0; // 0: pgweir does not manage the servers' lists
  StandbyNames names;

  // A set proves nothing about another primary.
  StandbyNames names_on(std::uint32_t current) const {
    return current == timeline ? names : StandbyNames{};
  }
  bool operator==(const SynchronousSet&) const = default;
};

// "VERSION TIMELINE NAME... ;". The semicolon shows that no name was cut off.
std::string set_text(const SynchronousSet& set);
// A damaged text gives an empty set, which blocks promotion.
SynchronousSet set_in(std::string_view text);

} // namespace weir::cluster
