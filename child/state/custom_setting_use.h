// The custom parameters that a session has set and read. One that it reads without having set it
// must be NULL, which is so only on a connection where no other client has set it. Pure.
#pragma once

#include "parser/settings/custom_settings.h"

namespace weir::child {

class CustomSettingUse {
public:
  void add(const parser::CustomSettings& statement) {
    has_converted &= (statement.set & ~so_far_.set) == 0;
    so_far_.add(statement);
  }
  // What a batch may read beyond so_far().
  enum class Reach : std::uint8_t {
    Nothing,       // and the session releases its connection afterwards
    LaterRequests, // may use the same connection; or it runs code that can change
    Lookup,        // some of its names are still being looked up
  };
  void on_batch(Reach reach) { reach_ = reach; }
  const parser::CustomSettings& so_far() const { return so_far_; }

  // What the session's connections must never have had. A read stays in effect, because a
  // transaction cannot change its connection when a later statement repeats that read.
  // `isolates`: isolate_custom_settings.
  parser::SettingBits unset(bool isolates) const {
    const bool may_read_any =
        (isolates && reach_ != Reach::Nothing) || (reach_ == Reach::Lookup && so_far_.set == 0);
    return may_read_any ? ~so_far_.set : read_but_unset();
  }
  parser::SettingBits read_but_unset() const { return so_far_.read & ~so_far_.set; }

  // The pool has converted a connection for the names in so_far(): see child/pool/setting_fit.h.
  bool has_converted = false;

private:
  parser::CustomSettings so_far_;
  Reach reach_ = Reach::LaterRequests;
};

} // namespace weir::child
