// The state that a session may have on its primary connection and that cannot be replayed.
#pragma once

#include "common/admin/pins.h"
#include <algorithm>
#include <boost/describe/class.hpp>
#include <span>
#include <string>
#include <vector>

namespace weir::child {

using admin::Pin;

class PinSet {
public:
  struct Checkpoint {
    unsigned bits = 0;
    bool knows_temp_names = false;
    void add(Pin pin) { bits |= mask(pin); }
  };

  bool empty() const { return bits_ == 0; }
  template <typename... Pins> bool has(Pins... any) const { return (bits_ & mask(any...)) != 0; }
  template <typename... Pins> void add(Pins... pins) { bits_ |= mask(pins...); }
  template <typename... Pins> void remove(Pins... pins) { bits_ &= ~mask(pins...); }
  void set(Pin pin, bool present) { present ? add(pin) : remove(pin); }

  // What the session would lose with the connection, or None.
  Pin lasting() const {
    if (empty()) return Pin::None;
    for (const Pin pin : {Pin::Temporary, Pin::Code, Pin::HoldCursor, Pin::Listen, Pin::Locks}) {
      if (has(pin)) return pin == Pin::Code ? code_reason_ : pin;
    }
    return Pin::None;
  }
  bool survives_reconnect() const { return lasting() == Pin::None; }
  // What lasting() reports for Pin::Code.
  void set_code_reason(Pin reason) { code_reason_ = reason; }

  // While the names of all temporary tables are known, other tables can be read on a standby.
  void add_temporary() {
    if (has(Pin::Temporary)) return;
    add(Pin::Temporary);
    knows_temp_names_ = true;
    has_temp_view_ = has_lasting_temp_ = false;
    temp_names_.clear();
  }
  void add_temp_name(std::string_view name) {
    if (std::ranges::find(temp_names_, name) != temp_names_.end()) return;
    if (temp_names_.size() >= kMaxTempNames || name.size() > kMaxNameBytes)
      return lose_temp_names();
    temp_names_.emplace_back(name);
  }
  void add_lasting_temp() { has_lasting_temp_ = true; }
  // All temporary objects are tables with ON COMMIT DROP.
  bool temp_ends_with_transaction() const {
    return has(Pin::Temporary) && knows_temp_names_ && !has_lasting_temp_ && !has(Pin::Code);
  }
  void add_temp_view() { has_temp_view_ = true; }
  // A write to a temporary relation may change permanent ones.
  bool may_have_temp_view() const {
    return has(Pin::Temporary) && (has_temp_view_ || !knows_temp_names_);
  }
  void lose_temp_names() { knows_temp_names_ = false; }
  bool knows_temp_names() const { return knows_temp_names_; }
  std::span<const std::string> temp_names() const { return temp_names_; }
  bool is_temp_table(std::string_view name) const {
    return knows_temp_names_ && std::ranges::find(temp_names_, name) != temp_names_.end();
  }
  bool are_temp_tables(std::span<const std::string> names) const {
    return has(Pin::Temporary) &&
           std::ranges::all_of(names, [this](auto& one) { return is_temp_table(one); });
  }

  // Takes back what was assumed for a statement that did not run.
  Checkpoint checkpoint() const { return {bits_, knows_temp_names_}; }
  void restore(Checkpoint saved) {
    remove(Pin::Temporary, Pin::Code, Pin::Listen);
    bits_ |= saved.bits & mask(Pin::Temporary, Pin::Code, Pin::Listen);
    knows_temp_names_ = saved.knows_temp_names;
  }
  bool added_since(Checkpoint saved, Pin pin) const {
    return has(pin) && (saved.bits & mask(pin)) == 0;
  }

private:
  static constexpr std::size_t kMaxTempNames = 100;
  static constexpr std::size_t kMaxNameBytes = 63; // the server truncates longer names
  template <typename... Pins> static unsigned mask(Pins... pins) {
    return ((1U << static_cast<unsigned>(pins)) | ...);
  }

  std::vector<std::string> temp_names_;
  unsigned bits_ = 0;
  Pin code_reason_ = Pin::Code;
  bool knows_temp_names_ = false;
  bool has_temp_view_ = false;
  bool has_lasting_temp_ = false;

  // An upgrade carries it: see common/base/record.h.
  BOOST_DESCRIBE_CLASS(PinSet, (), (), (),
                       (temp_names_, bits_, code_reason_, knows_temp_names_, has_temp_view_,
                        has_lasting_temp_))
};

} // namespace weir::child
