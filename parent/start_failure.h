// The error of a start that fails for a reason without a SQLSTATE of its own.
#pragma once

#include <string>
#include <utility>

#include "common/base/result.h"
#include "common/base/sqlstate.h"

namespace weir::parent {

inline std::unexpected<Error> cannot_start(std::string message, std::string hint = {}) {
  return fail(make_fatal(sqlstate::kInternalError, std::move(message), {}, std::move(hint)));
}

} // namespace weir::parent
