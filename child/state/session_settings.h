// The parameters that one session has set with PGPOOL SET, over those of the configuration. Pure.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/config/modes.h"
#include "common/config/parameter.h"

namespace weir::child {

class SessionSettings {
public:
  // Sets PARAMETER for the session; BASE is the configuration in effect. Fails (55P02) for one that
  // a session may not set, (22023) for a value that is none, (42501) if the session would log less
  // than BASE and is not an ADMINISTRATOR's.
  Status set(const config::Config& base, const config::Parameter& parameter, std::string value,
             bool administrator = false);
  // Back to BASE's value. Fails (55P02) as set() does.
  Status reset(const config::Config& base, const config::Parameter& parameter,
               bool administrator = false);
  void reset_all();
  // The configuration has changed: what was set stays set, except that only an ADMINISTRATOR's
  // session logs less than BASE.
  void rebase(const config::Config& base, bool administrator = false);

  // The names and values that were set.
  std::vector<std::pair<std::string, std::string>> texts() const {
    std::vector<std::pair<std::string, std::string>> all;
    for (const auto& [parameter, value] : values_) all.emplace_back(parameter->name, value);
    return all;
  }
  // As the session has it; null: as the configuration is.
  const config::Config* config() const { return config_.get(); }
  const config::Modes& modes() const { return modes_; } // only if config() is not null
  // Nothing unless the session has set it. These two may differ by database and user.
  std::optional<config::CausalMode> causal_reads() const {
    return has_set("causal_reads") ? std::optional(modes_.causal_reads) : std::nullopt;
  }
  std::optional<config::TransactionRouting> transaction_routing() const {
    return has_set("transaction_routing") ? std::optional(modes_.transaction_routing)
                                          : std::nullopt;
  }

private:
  bool has_set(std::string_view name) const {
    return std::ranges::any_of(values_, [name](auto& one) { return one.first->name == name; });
  }

  std::vector<std::pair<const config::Parameter*, std::string>> values_;
  std::unique_ptr<config::Config> config_;
  config::Modes modes_;
};

} // namespace weir::child
