// Decides whether unexamined code may have set a parameter whose name pgweir does not know. A probe
// cannot read such a parameter, so the session must keep its connection (rule 45).
#pragma once

#include <memory>
#include <optional>

#include "child/session/core/client_context.h"
#include "child/session/core/parse_context.h"
#include "child/session/tracking/mentioned_settings.h"

namespace weir::child {

class UnknownSettings {
public:
  UnknownSettings(const ClientContext& client, ParseContext& parsing)
      : client_(client), parsing_(parsing) {}

  // As MentionedSettings::add().
  bool add(const Batch& batch, const RoutePlan& plan);
  // Call as soon as catalog facts arrive, because any DDL may discard them again.
  void drop_harmless_calls();
  void clear() { mentioned_.reset(); }

  void append_known(std::vector<std::string>& names) const;
  // With `must_decide`, a function that is still being looked up counts as setting one.
  bool may_exist(const parser::CodeEffects& code, bool must_decide) const;

private:
  std::optional<bool> sets_its_argument(const parser::Name& function) const; // empty: not known

  const ClientContext& client_;
  ParseContext& parsing_;
  std::unique_ptr<MentionedSettings> mentioned_; // while there is uncertain or unverified code
};

} // namespace weir::child
