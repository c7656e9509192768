// Result<T>: a value or an Error.
#pragma once

#include <expected>
#include <utility>

#include "common/base/error.h"
#include "common/base/sqlstate.h"

namespace weir {

template <typename T> using Result = std::expected<T, Error>;

using Status = Result<void>;

inline std::unexpected<Error> fail(Error error) {
  return std::unexpected<Error>(std::move(error));
}

// SQLSTATE 22023, for a bad setting or argument.
inline std::unexpected<Error> invalid_setting(std::string message, std::string hint = {}) {
  return fail(
      make_error(sqlstate::kInvalidParameterValue, std::move(message), {}, std::move(hint)));
}

} // namespace weir

// Returns the error of EXPRESSION from the calling function, if it has one.
#define WEIR_TRY(expression)                                                                       \
  do {                                                                                             \
    auto weir_try_result = (expression);                                                           \
    if (!weir_try_result) return ::weir::fail(std::move(weir_try_result).error());                 \
  } while (false)
