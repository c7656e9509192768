// Which channels one client listens to through the shared listening connection, and what its open
// transaction will change of that: LISTEN and UNLISTEN take effect when it commits. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "parser/facts.h"

namespace weir::child {

class ClientChannels {
public:
  using Names = std::set<std::string, std::less<>>;

  // The listening connection has CHANNEL: a LISTEN of it need not last on the client's own server
  // connection.
  void reserve(std::string_view channel) { reserved_.emplace(channel); }
  // ... or has not, after all; before any LISTEN of it was sent.
  void drop(std::string_view channel);
  // The client has listened to CHANNEL since before an upgrade.
  void adopt(std::string_view channel) {
    reserve(channel);
    listened_.emplace(channel);
  }
  bool is_reserved(std::string_view channel) const { return reserved_.contains(channel); }
  bool listens(std::string_view channel) const { return listened_.contains(channel); }
  bool listens() const { return !listened_.empty(); }
  const Names& listened() const { return listened_; }
  // All that was reserved.
  const Names& reserved() const { return reserved_; }
  // A LISTEN is under way, or waits for the end of its transaction.
  bool is_unsettled() const { return reserved_.size() != listened_.size(); }

  // One statement has completed; COMPLETION is its tag ("ROLLBACK" for a COMMIT of a failed
  // transaction).
  void on_completed(const parser::Statement& statement, std::string_view completion);
  // The exchange has ended with this transaction status; FAILED if an error was among its answers.
  // Returns the channels that need not be reserved any longer.
  std::vector<std::string> on_ready(char status, bool failed);
  // It is about to listen to all channels on its own connection.
  void leave_all_behind() { left_behind_.insert(listened_.begin(), listened_.end()); }
  // The server connection that ran them listens to these channels too: each is told once.
  std::vector<std::string> take_left_behind();
  bool has_left_behind() const { return !left_behind_.empty(); }

  // An estimate, in bytes. A channel's name is in several sets here and in the shared listener.
  std::size_t memory() const { return reserved_.size() * 1024 + changes_.size() * 128; }

private:
  enum class What : std::uint8_t { Listen, Unlisten, UnlistenAll, Savepoint };
  struct Change {
    What what;
    std::string name;
  };

  void commit();
  void roll_back_to(std::string_view savepoint);
  void release(std::string_view savepoint);

  Names reserved_;
  Names listened_;              // all of them reserved
  std::vector<Change> changes_; // of the open transaction, in order
  Names left_behind_;
};

// Whether the server takes the name of a LISTEN for the same channel as FOLDED, which is what the
// grammar makes of it. Beyond ASCII that hangs on encodings: UTF8 tells that client and server both
// use it.
bool is_certain_channel(std::string_view folded, bool utf8);

// "LISTEN a;LISTEN b": VERB for each of the CHANNELS.
std::string for_each_channel(std::string_view verb, const std::vector<std::string>& channels);

} // namespace weir::child
