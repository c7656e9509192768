// The statements that rebuild a session's open transaction block on another connection: its BEGIN,
// and the SETs and SAVEPOINTs that have succeeded in it. SessionState keeps it current. Pure.
#pragma once

#include <string>
#include <vector>

#include "parser/facts.h"

namespace weir::child {

// `text` is BEGIN or SET TRANSACTION.
std::string with_modes(std::string text, const parser::TransactionModes& modes);

class BlockRecord {
public:
  using Modes = parser::TransactionModes;

  bool is_open() const { return open_; }
  bool has_failed() const { return open_ && failed_; }
  bool is_repeatable() const { return repeatable_; }
  bool before_queries() const { return open_ && query_at_ == kNoQuery; }
  const std::vector<std::string>& texts() const { return texts_; }
  std::size_t memory() const { return bytes_; }
  const Modes& modes() const { return modes_; }
  const Modes& inherited_modes() const { return inherited_modes_; }
  // Of a block that is chained to this one.
  Modes chained_modes() const { return failed_ ? inherited_modes_ : modes_; }

  // `inherited`: the modes come from the block that this one is chained to. Those it keeps when it
  // fails, as a server does; what BEGIN and SET TRANSACTION say a failed block has forgotten.
  // `follows_changes`: earlier statements of the same request have changed settings.
  void begin(const Modes& modes, bool inherited, bool follows_changes);
  void set_modes(const Modes& modes);
  // Does nothing outside a block.
  void add(std::string text);
  void add_query();
  void truncate(std::size_t size);
  // Returns to a savepoint, at which the block had that many texts and these modes.
  void roll_back(std::size_t size, const Modes& modes);
  void fail() { failed_ = true; }
  void end();

private:
  static constexpr std::size_t kNoQuery = static_cast<std::size_t>(-1);

  std::vector<std::string> texts_;
  std::size_t bytes_ = 0;
  std::size_t query_at_ = kNoQuery; // where in the texts a query stands for those that have run
  Modes modes_;                     // what BEGIN and SET TRANSACTION have said
  Modes inherited_modes_;
  bool open_ = false;
  bool failed_ = false;
  bool repeatable_ = true;
  bool has_implicit_modes_ = false; // SET TRANSACTION has run before a BEGIN in the same request
};

} // namespace weir::child
