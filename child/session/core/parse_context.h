// The settings that decide what a query string means: search path, encoding and string syntax.
#pragma once

#include "child/session/core/client_context.h"
#include "child/state/session_state.h"

namespace weir::child {

class ParseContext {
public:
  ParseContext(const ClientContext& client, const SessionState& state)
      : client_(client), state_(state) {}

  // Call after the session's settings may have changed. Increases version().
  void refresh();
  std::uint64_t version() const { return version_; }
  // The defaults of the login have been checked, read or forgotten since the last refresh().
  bool predates_defaults() const {
    return std::get<1>(inputs_) != client_.login->checked_change ||
           std::get<2>(inputs_) != client_.login->defaults_known;
  }
  ContextId id() const { return id_; }
  // The names of the settings that the session has changed.
  std::span<const std::string> own_settings() const { return own_settings_; }
  bool nonstandard_strings() const { return nonstandard_strings_; }
  bool unsafe_encoding() const { return unsafe_encoding_; }
  // pgweir's parser reads every query string as the server does.
  bool is_standard() const { return !nonstandard_strings_ && !unsafe_encoding_; }

  // Unclassified if the server may read the text differently.
  FactsPtr parse(std::string_view text) const;
  const Resolution& resolve(const FactsPtr& facts) const {
    return client_.services.resolver.resolve(facts, id_);
  }

private:
  using Inputs = std::tuple<StateVersion, std::uint64_t, bool, bool, const std::string*>;

  std::optional<std::string_view> setting(std::string_view name) const;
  std::optional<std::vector<std::string>> search_path() const;

  const ClientContext& client_;
  const SessionState& state_;
  std::vector<std::string> own_settings_;
  Inputs inputs_; // of the last refresh
  std::uint64_t version_ = 0;
  ContextId id_ = 0;
  bool nonstandard_strings_ = false;
  bool unsafe_encoding_ = false;
};

} // namespace weir::child
