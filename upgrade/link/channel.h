// One end of a Unix socket between two processes of an upgrade. It carries packets: a word, bytes
// and descriptors. The framing and the words never change, because two releases must be able to
// tell each other that their hand-over versions differ.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/record.h"
#include "common/base/result.h"
#include "common/base/unique_fd.h"

namespace weir::upgrade {

enum class Word : char {
  More = '+',       // the bytes continue in the next datagram
  Request = 'Q',    // from the command, with a descriptor of the new program
  Done = 'D',       // to the command with a text, or from the check with the inputs it has read
  Failed = 'F',     // likewise, with the cause
  Hold = 'H',       // start no new work, and answer with a Report of this round
  Report = 'P',     // see follower.h
  Resume = 'R',     // the hold is over
  Leave = 'L',      // pass on all state, and end
  State = 'T',      // what the watchdog or the budget process passes on
  Adopt = 'A',      // to a new child, with the channel of an old one
  Sessions = 'C',   // on that channel
  EndStreams = 'E', // to a relay: close the replication connections
};

struct Packet {
  Word word = Word::Failed;
  std::string bytes;
  std::vector<UniqueFd> fds;

  template <typename Record> std::optional<Record> as() const {
    return record::decode<Record>(as_bytes(bytes));
  }
  // Invalid if there is no such descriptor.
  UniqueFd take_fd(std::size_t index) {
    return index < fds.size() ? std::move(fds[index]) : UniqueFd();
  }
};

template <typename Record> std::string encoded(const Record& value) {
  std::string bytes;
  record::encode(bytes, value);
  return bytes;
}

class Channel {
public:
  static constexpr std::size_t kMaxFds = 253; // of one packet; the kernel's limit

  Channel() = default;
  explicit Channel(UniqueFd socket) : socket_(std::move(socket)) {}
  static Result<std::pair<Channel, Channel>> pair();

  int fd() const { return socket_.get(); }
  // There is no socket, or receive() has found the other end closed.
  bool ended() const { return !socket_.valid() || ended_; }
  UniqueFd release() { return std::move(socket_); }

  // The descriptors stay the caller's. It blocks for up to `patience` while the socket is full.
  bool send(Word word, std::string_view bytes = {}, std::span<const int> fds = {},
            Milliseconds patience = {}) const;
  // Nothing if no whole packet has arrived within `patience`. A packet may lack its last
  // descriptors if this process has no room for them.
  std::optional<Packet> receive(Milliseconds patience = {});

private:
  UniqueFd socket_;
  std::string partial_;
  bool ended_ = false;
};

} // namespace weir::upgrade
