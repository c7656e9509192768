// Collects the errors, warnings and notices of one load, up to a limit.
#pragma once

#include <string>
#include <utility>

#include "common/config/loader.h"

namespace weir::config {

class LoadReport {
public:
  void error(const std::string& file, int line, std::string message) {
    if (++errors_ <= kMaxListed) outcome_.errors.push_back({file, line, std::move(message)});
  }
  void warn(const std::string& file, int line, std::string message) {
    if (outcome_.warnings.size() < kMaxListed)
      outcome_.warnings.push_back({file, line, std::move(message)});
  }
  void notice(std::string text) { outcome_.notices.push_back(std::move(text)); }

  bool has_errors() const { return errors_ > 0; }
  // Further errors are only counted.
  bool is_full() const { return errors_ >= kMaxListed; }

  // The outcome has `config` only if there was no error.
  LoadOutcome finish(Config config) && {
    if (errors_ > kMaxListed)
      outcome_.errors.push_back(
          {config.file, 0, "and " + std::to_string(errors_ - kMaxListed) + " more errors"});
    if (errors_ == 0) outcome_.config = std::make_shared<const Config>(std::move(config));
    return std::move(outcome_);
  }

private:
  static constexpr std::size_t kMaxListed = 100;

  LoadOutcome outcome_;
  std::size_t errors_ = 0;
};

} // namespace weir::config
