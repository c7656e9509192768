// Follows an exchange through the transactions that it opens and ends, and finds the first
// statement that may not run on a standby. Each Reason that a function returns is such an
// objection.
#pragma once

#include "lb/route.h"

namespace weir::lb {

class Walk {
public:
  enum class Block { None, Opening, Open };

  // `block` is what is open or deferred when the exchange begins, with these modes.
  Walk(const SessionRouting& session, Block block, const parser::TransactionModes& modes)
      : session_(session), block_(block), modes_(modes), opened_(block == Block::Open) {}
  Walk(const SessionRouting& session, Block block) : Walk(session, block, session.block_modes) {}

  // A read from now on may mean something else than its facts were resolved for.
  void state_has_changed() { state_changed_ = true; }
  // Notes whether the exchange has a read, which SET LOCAL may precede.
  void look_ahead(std::span<const RouteItem> items);

  // Call for each statement, in order.
  std::optional<Reason> step(const parser::Statement& statement, const RouteItem& item);
  // At the end of the exchange: a BEGIN that stands last must be judged too.
  std::optional<Reason> finish();
  // The modes of the BEGIN are all known: may its transaction be on a standby?
  std::optional<Reason> open();

  bool opened() const { return opened_; }
  bool only_empty() const { return only_empty_; }
  // Adds the modes of the transaction in which the exchange runs.
  Target with_modes(Target target) const;

private:
  bool stands_in_for_primary() const;
  bool may_tie() const;
  std::optional<Reason> open_with(bool begins_with_read);
  std::optional<Reason> by_kind(const parser::Statement& statement, const RouteItem& item);
  std::optional<Reason> begin(const parser::Statement& statement);
  std::optional<Reason> set_transaction(const parser::Statement& statement);
  std::optional<Reason> execute(const parser::Statement& statement, const RouteItem& item) const;
  std::optional<Reason> read(const parser::Statement& statement, const Resolved* resolved,
                             bool sets_locals = false) const;
  std::optional<Reason> show(const parser::Statement& statement) const;
  std::optional<Reason> in_block(const parser::Statement& statement);
  std::optional<Reason> set(const parser::Statement& statement);

  const SessionRouting& session_;
  Block block_;
  parser::TransactionModes modes_;
  bool opened_;             // a transaction is open, or was during the exchange
  bool repeatable_ = false; // it has opened a REPEATABLE READ transaction
  bool state_changed_ = false;
  bool stands_in_ = false;
  bool only_empty_ = true;
  bool has_read_ = false;
  bool set_before_begin_ = false;
};

} // namespace weir::lb
