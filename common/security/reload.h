// How a process other than the parent follows a reload.
#pragma once

#include <memory>

#include "common/base/result.h"
#include "common/config/config.h"

namespace weir::security {

class ReloadChannel;
struct Settings;

struct Reloaded {
  std::shared_ptr<const config::Config> config; // startup parameters keep their running values
  std::shared_ptr<const Settings> security;
};

// Call on SIGHUP. Rebuilds both from the bytes that the parent last accepted, so it reads no file,
// runs no command and resolves no name. It fails only for lack of resources: keep the old ones.
Result<Reloaded> reload(const ReloadChannel& channel, const config::Config& config,
                        const Settings& security);

} // namespace weir::security
