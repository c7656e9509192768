// The few facts about a session that routing may use. Filled by the child from its SessionState.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "parser/facts.h"

namespace weir::lb {

struct SessionRouting {
  // 'I', 'T' or 'E' as the client was last told.
  char transaction_status = 'I';
  // The open transaction is on a standby.
  bool block_on_standby = false;
  // The transaction has read on a standby and lost it. Another standby may be further behind.
  bool standby_lost = false;
  // The block that the client has begun is open nowhere yet; what BEGIN and SET TRANSACTION have
  // said of it.
  bool block_held = false;
  parser::TransactionModes block_modes;
  // The modes that a BEGIN gets from the session's defaults, if they are unusual and known.
  // `block_modes` includes them.
  parser::TransactionModes default_modes;
  // A READ ONLY transaction may open cursors and use now() on a standby.
  bool allows_ties = false;
  // Names are looked up only between transactions. Then now() needs the primary after all, because
  // a later statement with a new name could use neither node.
  bool looks_up_late = false;
  bool repeatable_reads = false; // load_balance_repeatable_read applies
  // Of the open block, if it has failed: with which one that is chained to it begins.
  parser::TransactionModes chained_modes;
  // The block is open on the primary in a server known to be READ COMMITTED, has changed nothing of
  // the session's state, and disable_load_balance_on_write lets plain reads run on a standby beside
  // it.
  bool reads_aside = false;
  // After this exchange the child can read the parameters that code has set locally on a standby.
  bool reads_back_locals = false;
  bool primary_route = false;           // route = primary
  bool transactions_on_primary = false; // transaction_routing = primary
  parser::Hint block_hint;              // of the open transaction's BEGIN
  // Something was written, and disable_load_balance_on_write keeps on the primary since:
  // transactions that may write, or all reads.
  bool transactions_kept = false;
  bool reads_kept = false;
  // A block opened by a plain BEGIN would not be READ COMMITTED READ WRITE for certain
  // (default_transaction_*, SET SESSION CHARACTERISTICS, options).
  bool unusual_isolation = false;
  // default_transaction_isolation may be SERIALIZABLE, which a standby refuses for every statement.
  bool serializable_default = false;
  // Sticky reasons that keep the session on the primary:
  bool may_have_temp = false; // a temp object may exist
  // Every temporary object that there may be is a relation with one of these names (or its row
  // type), made by statements that told so, and runs no code that is not known; valid only if
  // known.
  bool temp_names_known = false;
  std::span<const std::string> temp_names;
  // session state may differ from what is recorded (DO, user functions, ...)
  bool opaque_state = false;
  bool open_cursor = false; // DECLAREd and not closed
  bool listening = false;   // on its own connection
  // It may hold a session-level advisory lock. A standby may lack what the last holder wrote.
  bool advisory_locks = false;
  // through the shared one; what it is told of may not be on a standby yet
  bool shared_listening = false;
  bool nonstandard_strings = false; // standard_conforming_strings = off
  // client_encoding BIG5, GBK, GB18030, SJIS, SHIFT_JIS_2004, UHC, JOHAB
  bool unsafe_encoding = false;
  bool replication = false; // replication connection
  // Parameters whose SHOW is the same on every node of this session because the session itself set
  // them.
  std::span<const std::string> session_parameters;
  // Relations written by this session whose triggers, rules or defaults are not yet known to be
  // harmless.
  bool unverified_writes = false;
  // Other names used on the primary (functions, views, operators) of which it is not yet known
  // whether they change the session's state: see Effects::unverified.
  bool unverified_effects = false;
  bool no_primary = false; // the primary is held, or all nodes are checked and there is none
  bool primary_is_missing =
      false; // the latter, and the session holds no connection to a former one
  // Bound to its primary connection for a reason that only the child knows.
  bool pinned = false;
};

} // namespace weir::lb
