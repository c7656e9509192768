// Makes a standby's WAL receiver request a reply from its primary now. The receiver does that after
// half of wal_receiver_timeout without a message, so that setting is lowered for a moment. The
// configuration file is restored first, so that a stop of pgweir leaves nothing after a reload.
#pragma once

#include <cstdint>
#include <string>

#include "common/pgclient/server_query.h"

namespace weir::cluster {

class ReceiverPing {
public:
  // Starts at once. `silence`: since the receiver's last message.
  ReceiverPing(EventLoop& loop, ServerLogin standby, Milliseconds silence);

  enum class State : std::uint8_t {
    Running,
    Done,  // a live primary has replied by now, and the setting is restored
    Failed // the role may not change the setting
  };
  State state() const { return state_; }

private:
  void lower(const SqlRows& rows);
  void restore_file();
  void reload();
  void finish(State state);

  ServerQuery server_;
  const Milliseconds silence_;
  Milliseconds ping_within_{0}; // after the reload
  State state_ = State::Running;
  std::string restore_;
  bool lowered_ = false;
  Timer applied_;
  Timer replied_;
};

} // namespace weir::cluster
