// Cancel requests on their way to the child that owns the client, and its answers: many writers,
// one reader, under a robust mutex that nobody waits for. A full or busy box loses the request, as
// a network may: a cancel is best effort by its protocol.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/shmem/robust_mutex.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// The key is one of pgweir's own, as the client was told it; the servers' keys stay in their child.
struct CancelNote {
  std::uint32_t pid = 0;
  std::uint32_t secret = 0;
  std::int64_t received_ms = 0; // by the monotonic clock, which all processes share; 0: not told
  bool passed_on = false;       // by the child in which the client began: it is there no more
  // The child that has the request is told when it was dealt with, by a note with the same number.
  std::int32_t asker = -1;
  std::uint32_t number = 0;
  bool answer = false; // this is that note
  // ... and so many others will answer as well, since it was passed on to them
  std::int32_t more = 0;
  // Locate needs only `pid`. Its answer has the client's secret and the last two members.
  enum class Action : std::uint8_t { Cancel, Terminate, Locate } action = Action::Cancel;
  bool found = false; // in an answer: the sender has the client
  FixedText<64> role{};
  std::uint64_t role_namespace = 0;
};

class CancelMailbox {
public:
  static constexpr std::size_t kCapacity = 256;

  // Any process; it then wakes the owner. False: not taken.
  bool post(CancelNote note);
  // The owner: takes all, in the order posted. Costs one load if there is none. Nothing if the box
  // is busy: whoever makes it so wakes the owner afterwards.
  std::vector<CancelNote> drain();

private:
  friend struct CancelMailboxTest;

  RobustMutex mutex_;
  // Grows after the note is written and is set to 0 at once, so that the box is sound wherever its
  // holder dies.
  std::atomic<std::uint32_t> count_{0};
  std::array<CancelNote, kCapacity> notes_{};
};

} // namespace weir::shmem
