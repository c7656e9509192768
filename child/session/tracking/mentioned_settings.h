// The custom parameters that a session's statements and bound values name. Code that pgweir cannot
// analyze may have set them, and a server reports a custom parameter only by name (rule 45).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "child/protocol/batch.h"
#include "child/routing/route_plan.h"
#include "child/state/carried_effects.h"

namespace weir::child {

// The SQL of a Query or a Bind. Empty for other messages, and if it is not stored.
std::string_view text_to_run(const Batch& batch, const BatchItem& item);

class MentionedSettings {
public:
  MentionedSettings() = default;
  explicit MentionedSettings(CarriedEffects::Mentioned saved)
      : computed_calls_(std::move(saved.computed_calls)),
        in_sql_{std::move(saved.in_sql), saved.has_all_in_sql}, values_{std::move(saved.values),
                                                                        saved.has_all_values} {}
  CarriedEffects::Mentioned saved() const {
    return {computed_calls_, in_sql_.list, values_.list, in_sql_.is_complete, values_.is_complete};
  }

  // True if the batch may run such code. A string that is nothing but a name then counts too.
  bool add(const Batch& batch, const RoutePlan& plan);
  // The functions whose first argument is neither a constant nor a bound value.
  const std::vector<parser::Name>& computed_calls() const { return computed_calls_; }
  void remove_calls_if(auto predicate) { std::erase_if(computed_calls_, predicate); }
  // False if a name is missing. `whole_values`: also one that was a string by itself.
  bool is_complete(bool whole_values) const {
    return in_sql_.is_complete && (!whole_values || values_.is_complete);
  }
  void append_to(std::vector<std::string>& names) const;

private:
  struct Names {
    std::vector<std::string> list;
    bool is_complete = true;
    void add(std::string name);
  };

  void add_messages(const Batch& batch, bool whole_values);
  void add_calls(const Batch& batch, const std::vector<parser::Name>& functions);
  void add_sql(std::string_view text);
  void add_value(std::string_view value);
  void add_strings(std::string_view text);
  void add_bound_values(Bytes bind, bool whole_values);

  std::vector<parser::Name> computed_calls_;
  Names in_sql_;
  Names values_; // apart, because file and host names look the same
};

} // namespace weir::child
