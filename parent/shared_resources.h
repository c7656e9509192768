// The shared memory and the descriptors that the parent creates before its first fork, and through
// which the processes of one pgweir communicate.
#pragma once

#include <memory>
#include <vector>

#include "common/base/result.h"
#include "common/ledger/ledger.h"
#include "common/process/role_context.h"
#include "common/security/inputs.h"
#include "common/security/reload_channel.h"
#include "common/shmem/mapping.h"

namespace weir::parent {

class SharedResources {
public:
  // Sizes them by `context.config`, and points `context` to them. `inputs` is what that
  // configuration was loaded from. Call it once.
  Status create(process::RoleContext& context, const security::Inputs& inputs);

private:
  std::unique_ptr<shmem::Mapping> mapping_;
  std::unique_ptr<ledger::Ledger> ledger_;
  std::vector<Wake> wakes_;
  std::vector<process::ParcelChannel> parcels_;
  std::unique_ptr<security::ReloadChannel> reloads_;
};

} // namespace weir::parent
