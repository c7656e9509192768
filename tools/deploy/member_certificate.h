// The certificate that the members present to clients.
#pragma once

#include <string>
#include <vector>

#include "common/config/config.h"
#include "tools/deploy/file_changes.h"

namespace weir::deploy {

// The members that it does not name, although it names others. It may name only the VIP on purpose.
std::vector<std::string> members_missing_in_certificate(const config::Config& config);

// A certificate and key with `new_host` in place of `old_host`, which the clients' CA file accepts.
// Empty unless the present one is from the CA of "pgweir init", and that CA's seed is there.
std::vector<FileChange> reissue_certificate(const config::Config& config,
                                            const std::string& old_host,
                                            const std::string& new_host);

} // namespace weir::deploy
