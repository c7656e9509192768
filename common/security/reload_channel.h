// Carries a reload from the parent to the other processes: the inputs that it accepted, and whether
// the attempt succeeded. Created before the first fork. Only the parent writes; no call waits.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/security/inputs.h"
#include "common/security/memory_file.h"

namespace weir::security {

class ReloadChannel {
public:
  static Result<std::unique_ptr<ReloadChannel>> create();

  Status publish(const Inputs& inputs);
  Result<Inputs> accepted_inputs() const;

  // Attempts are numbered from 1 and do not overlap. Returns the number.
  std::uint64_t begin_attempt();
  void end_attempt(const Status& outcome);
  // The first attempt that can see a file which is written now. Ask before sending SIGHUP.
  std::uint64_t next_attempt() const;
  // The latest outcome, once ATTEMPT has ended.
  std::optional<Status> outcome_of(std::uint64_t attempt) const;

private:
  struct Shared;
  ReloadChannel(std::shared_ptr<Shared> shared, MemoryFile even, MemoryFile odd);

  std::shared_ptr<Shared> shared_;
  std::array<MemoryFile, 2> records_; // the parent writes one while the others read the other
};

} // namespace weir::security
