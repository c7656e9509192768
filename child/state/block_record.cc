#include "child/state/block_record.h"

#include <utility>

namespace weir::child {

std::string with_modes(std::string text, const parser::TransactionModes& modes) {
  using Level = parser::TransactionModes::Isolation;
  if (modes.isolation == Level::ReadUncommitted) text += " ISOLATION LEVEL READ UNCOMMITTED";
  if (modes.isolation == Level::ReadCommitted) text += " ISOLATION LEVEL READ COMMITTED";
  if (modes.isolation == Level::RepeatableRead) text += " ISOLATION LEVEL REPEATABLE READ";
  if (modes.isolation == Level::Serializable) text += " ISOLATION LEVEL SERIALIZABLE";
  if (modes.read_only == parser::Tristate::Yes) text += " READ ONLY";
  if (modes.read_only == parser::Tristate::No) text += " READ WRITE";
  if (modes.deferrable == parser::Tristate::Yes) text += " DEFERRABLE";
  if (modes.deferrable == parser::Tristate::No) text += " NOT DEFERRABLE";
  return text;
}

void BlockRecord::begin(const Modes& modes, bool inherited, bool follows_changes) {
  if (open_) { // a second BEGIN causes a warning, but its modes apply
    if (modes != Modes{}) set_modes(modes);
    return;
  }
  open_ = true;
  // BEGIN takes over what earlier statements of its request have set, and texts() lacks that.
  repeatable_ = !follows_changes && !has_implicit_modes_;
  failed_ = false;
  query_at_ = kNoQuery;
  modes_ = modes;
  truncate(0);
  add(with_modes("BEGIN", modes));
  inherited_modes_ = inherited ? modes : Modes{};
  if (inherited_modes_ != Modes{}) add("COMMIT AND CHAIN");
}

void BlockRecord::set_modes(const Modes& modes) {
  using parser::Tristate;
  has_implicit_modes_ |= !open_;
  if (!open_) return;
  const bool isolation = modes.isolation != Modes::Isolation::Unset;
  // Without any mode, it is SET TRANSACTION SNAPSHOT.
  if (!isolation && modes.read_only == Tristate::Unset && modes.deferrable == Tristate::Unset)
    repeatable_ = false;
  if (isolation) modes_.isolation = modes.isolation;
  if (modes.read_only != Tristate::Unset) modes_.read_only = modes.read_only;
  if (modes.deferrable != Tristate::Unset) modes_.deferrable = modes.deferrable;
  add(with_modes("SET TRANSACTION", modes));
}

void BlockRecord::add(std::string text) {
  if (!open_) return;
  bytes_ += sizeof(std::string) + text.size();
  texts_.push_back(std::move(text));
}

void BlockRecord::add_query() {
  query_at_ = texts_.size();
  add("SELECT 1");
}

void BlockRecord::truncate(std::size_t size) {
  for (; texts_.size() > size; texts_.pop_back())
    bytes_ -= sizeof(std::string) + texts_.back().size();
}

void BlockRecord::roll_back(std::size_t size, const Modes& modes) {
  truncate(size);
  modes_ = modes;
  failed_ = false;
  if (query_at_ != kNoQuery && query_at_ >= texts_.size()) add_query();
}

void BlockRecord::end() {
  open_ = has_implicit_modes_ = false;
  truncate(0);
}

} // namespace weir::child
