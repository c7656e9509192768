// The last view of Patroni's API, for the status page and the warnings. Writer: the parent.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct PatroniStatus {
  struct Member {
    FixedText<64> name;
    FixedText<24> role;
    FixedText<32> state;
    std::int32_t node = -1; // -1: it is not a node
    bool no_load_balance = false;
  };
  bool is_followed = false; // patroni_urls is set
  bool paused = false;
  FixedText<400> problem; // why the last request has failed; empty if it has not
  std::size_t count = 0;
  std::array<Member, kMaxNodes> rows{};

  std::span<const Member> members() const { return std::span(rows).first(count); }
};

} // namespace weir::shmem
