#include "upgrade/child_main.h"

#include <csignal>

#include "common/base/invariant.h"
#include "upgrade/child_upgrade.h"

namespace weir::upgrade {

int child_main(process::RoleContext& context) {
  log::set_process_name("child");
  std::signal(SIGPIPE, SIG_IGN);
  Relay relay;
  Channel parent;
  {
    child::Worker worker(context);
    ChildUpgrade upgrade(worker, relay);
    const int status = worker.run();
    if (relay.empty()) return status;
    parent = upgrade.release_parent();
  }
  // A relay may last for weeks, and needs none of this.
  count_violations_in(nullptr);
  std::destroy_at(context.mapping);
  return relay.run(std::move(parent));
}

} // namespace weir::upgrade
