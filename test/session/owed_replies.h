// Follows the messages of one server connection, to tell whether the server will send more without
// further input. Pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "test/session/wire_socket.h"

namespace weir::test {

class OwedReplies {
public:
  bool any() const {
    if (state_ == State::Working) return unanswered_.find_first_of("QFSH") != std::string::npos;
    return state_ == State::LoggingIn || state_ == State::Closing;
  }

  void on_request(const Message& request) {
    const char tag = request.tag;
    if (tag == 'X') {
      state_ = State::Closing;
    } else if (state_ == State::AwaitsCredentials) {
      state_ = State::LoggingIn;
    } else if (state_ == State::CopyingIn) {
      if (is_one_of(tag, "cf")) state_ = State::Working;
    } else if (tag == 'S' || (state_ == State::Working && is_one_of(tag, "QFPBDECH"))) {
      state_ = State::Working;
      unanswered_ += tag;
      drop_leading_flushes();
    }
  }

  void on_reply(const Message& reply) {
    const bool is_extended = !unanswered_.empty() && is_one_of(unanswered_[0], "PBDEC");
    if (reply.tag == 'E') {
      on_error(reply, is_extended);
    } else if (reply.tag == 'R') {
      constexpr std::uint32_t kOk = 0;
      constexpr std::uint32_t kSaslFinal = 12;
      const std::uint32_t code = int32_at(reply.body, 0);
      if (code != kOk && code != kSaslFinal) state_ = State::AwaitsCredentials;
    } else if (reply.tag == 'G') {
      state_ = State::CopyingIn;
      unanswered_.resize(1); // the server ignores the Sync or Flush that follows
    } else if (reply.tag == 'Z' || (is_extended && is_one_of(reply.tag, "123nTCIs"))) {
      if (state_ == State::LoggingIn) state_ = State::Working;
      unanswered_.erase(0, 1);
      drop_leading_flushes();
    }
  }

private:
  enum class State { AwaitsCredentials, LoggingIn, Working, CopyingIn, SkippingToSync, Closing };

  static bool is_one_of(char tag, std::string_view tags) {
    return tags.find(tag) != std::string_view::npos;
  }
  void drop_leading_flushes() { unanswered_.erase(0, unanswered_.find_first_not_of('H')); }

  void on_error(const Message& error, bool is_extended) {
    if (error.field('V') != "ERROR") state_ = State::Closing;
    if (state_ == State::Closing) return;
    if (is_extended) unanswered_.erase(0, unanswered_.find('S'));
    state_ = is_extended && unanswered_.empty() ? State::SkippingToSync : State::Working;
  }

  State state_ = State::AwaitsCredentials; // the startup packet is the first of them
  std::string unanswered_;                 // the tags of the requests, in order
};

} // namespace weir::test
