// The two kinds of error of `pgweir rejoin`, and its progress output.
#pragma once

#include <fmt/format.h>

#include <cstdio>
#include <string>

#include "common/base/result.h"

namespace weir::rejoin {

inline constexpr const char* kRefused = "55000";

// Nothing has been changed, and running the command again does not help.
inline std::unexpected<Error> refusal(std::string message, std::string hint = {}) {
  return fail(make_error(kRefused, std::move(message), {}, std::move(hint)));
}

inline std::unexpected<Error> failure(std::string message, std::string hint = {}) {
  return fail(make_error("58000", std::move(message), {}, std::move(hint)));
}

template <typename... Args> void say(fmt::format_string<Args...> format, Args&&... args) {
  std::puts(fmt::format(format, std::forward<Args>(args)...).c_str());
  std::fflush(stdout);
}

} // namespace weir::rejoin
