// Which members of the store run, found out by connecting to them: only while nothing is heard of
// the store.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/io/host_resolver.h"
#include "common/base/unique_fd.h"
#include "common/etcd/http_client.h"
#include "watchdog/etcd_names.h"
#include "watchdog/isolation.h"

namespace weir::watchdog {

class StoreProbe {
public:
  StoreProbe(EventLoop& loop, std::vector<Endpoint> members,
             Milliseconds every = Milliseconds(500));
  // Asks each once more, unless that was done a moment ago.
  void look();
  // Who has said nothing since forget() is silent.
  const std::vector<StoreMember>& members() const { return members_; }
  // No entry of members() is older than this.
  Monotonic as_of() const { return looked_before_; }
  void forget();

private:
  struct Attempt {
    UniqueFd socket;
    FdEvent answered;
    std::string address;
    std::size_t refusals = 0;
  };
  // `refusals`: how many other addresses of the member have refused in this look.
  void connect(std::size_t member, std::size_t refusals = 0);
  void conclude(std::size_t member, const Attempt& attempt, int error);
  void took(std::size_t member);

  EventLoop& loop_;
  const std::vector<Endpoint> places_;
  const Milliseconds every_;
  HostResolver resolver_;
  std::vector<StoreMember> members_;
  std::vector<std::unique_ptr<Attempt>> attempts_;
  Monotonic looked_{};
  Monotonic looked_before_{};
};

} // namespace weir::watchdog
