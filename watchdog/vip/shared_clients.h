// Lets waiting clients learn of a takeover. The holder of the VIP stores its connections in etcd,
// and its successor makes them reset.
//
// The other members follow the list all the time, because a pair cannot read etcd once the holder
// is lost. The key `all` is written rarely. The small key `new` has what has connected since, and
// is written at most once per look, however many clients log in.
#pragma once

#include <memory>
#include <vector>

#include "common/base/spaced_reports.h"
#include "watchdog/agreement/records.h"
#include "watchdog/vip/client_sockets.h"

namespace weir::watchdog {

class SharedClients {
public:
  // A client that has connected less than this before the holder is lost may be missed.
  static constexpr Milliseconds kLook{200};

  // AtSecondLook leaves out short connections, for an etcd that others share and may not compact.
  enum class Record : std::uint8_t { AtFirstLook, AtSecondLook };

  SharedClients(EventLoop& loop, Kv& store, const Keys& keys, const InetAddress& vip,
                std::vector<std::uint16_t> ports, Record record);

  // `held`: the VIP is on an interface of this machine.
  void update(bool held, bool has_quorum);

private:
  // Inheriting: this member holds the VIP, and reads the list once more before it replaces it.
  enum class Role : std::uint8_t { Following, Inheriting, Publishing };

  void read();
  void follow(Revision from);
  void take(const KeyValue& one);
  void inherit();
  void publish();
  void warn(std::string_view what, std::string_view why);

  Kv& store_;
  const std::string prefix_;
  const InetAddress vip_;
  const std::vector<std::uint16_t> ports_;
  const Record record_;
  ClientList last_seen_;
  Role role_ = Role::Following;
  ClientList all_; // as in etcd
  ClientList new_;
  ClientList inherited_;
  bool busy_ = false; // a request is running
  Monotonic next_at_{};
  Monotonic rewrite_at_{};
  std::unique_ptr<Watch> watch_;
  ClientTickler tickler_;
  SpacedReports warnings_{std::chrono::minutes(10)};
};

} // namespace weir::watchdog
