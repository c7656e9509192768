// Two connected, non-blocking sockets.
#pragma once

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>

#include "common/base/unique_fd.h"

namespace weir {

struct SocketPair {
  SocketPair() {
    std::array<int, 2> ends{-1, -1};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    near = UniqueFd(ends[0]);
    far = UniqueFd(ends[1]);
  }
  UniqueFd near, far;
};

} // namespace weir
