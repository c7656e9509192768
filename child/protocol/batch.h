// What a client has sent up to the point where it can be judged as a whole: one simple Query, one
// FunctionCall, or the messages of an extended batch up to Sync, Flush or 64 KiB.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "child/protocol/prepared.h"
#include "child/protocol/reply_tracker.h"
#include "lb/target.h"

namespace weir::child {

// How the name of a statement goes to a server while connections are lent by the transaction.
enum class Naming : std::uint8_t {
  AsSent,
  Shared,       // as the shared statement's
  AlreadyThere, // a Parse of what the server has: a Close of nothing stands for it
  Nothing,      // a Close of a shared statement: the others keep it
  Foreign,      // not known, and looks like one of pgweir's own names
  // a Bind of what has other columns than the client knows: it names nothing, and fails in its
  // place
  Outdated,
};

struct BatchItem {
  Sent what = Sent::Sync;
  std::size_t offset = 0; // of the message in the batch
  std::size_t size = 0;   // of the whole message
  // Parse, Bind, Describe, Close: the name meant; only valid while the batch is looked at
  std::string_view name;
  PreparedPtr statement;     // Parse: the new one; Bind, Describe, Execute: the one meant, if known
  FactsPtr facts;            // Query
  bool limited = false;      // Execute: of some rows only
  bool of_statement = false; // Describe and Close: a statement, not a portal
  // Parse, Bind, Describe and Close of a statement; valid as `name` is
  std::string_view statement_name = {};
  Naming naming = Naming::AsSent;
  // the item in front of which its statement is prepared, if the server lacks it
  std::size_t prepared_at = 0;
};

struct Batch {
  enum class Kind : std::uint8_t { None, Simple, Extended, Function };
  enum class End : std::uint8_t {
    Open,     // more is to come
    Complete, // Query, FunctionCall, Sync
    Flush,    // what is there wants an answer
    Overflow, // 64 KiB without an end
    Oversize, // a message follows that is too large to be looked at as a whole
    CopyData, // copy data follows
  };

  static constexpr std::size_t kLimit = 64U << 10U;

  Kind kind = Kind::None;
  End end = End::Open;
  std::size_t length = 0; // bytes looked at
  std::vector<BatchItem> items;
  // of texts: a statement that it has named so far may, if it is executed
  bool changes_reading = false;

  // How it is being carried out:
  int node = -1; // chosen, -1: not yet
  // kept until its answer has begun: sent to a standby, it may be run again elsewhere, or ...
  bool retained = false;
  // ... only while the client sends no more: the server may refuse what pgweir has added, or be
  // lost
  bool for_healing = false;
  bool healed = false;  // it has run again for that
  bool aside = false;   // a read on a standby beside the block that is open on the primary
  bool retried = false; // its effects count already
  // the version of the session's state with which it runs, if that is not the newest
  std::uint64_t state = 0;
  std::size_t shapes_asked = 0; // the columns of the items before this one were asked for
  bool large_object = false;    // it is a FunctionCall of lo_open() or its kin
  // it reads pg_prepared_statements, which tells what the connection has
  bool shows_prepared = false;
  // what it lacks is prepared with the names of objects as they are meant now: what they once meant
  // is gone
  bool names_as_now = false;
  bool begins_anywhere = false; // its BEGIN may be held, although no standby could get the block
  bool pattern = false;         // the text matches primary_routing_query_pattern_list
  bool primary_only = false;
  std::optional<lb::Reason> forced; // why it is not sent where its text would be; none: it is
  std::string oversize_portal;      // the names in an oversize Bind
  std::string oversize_statement;
  std::size_t oversize = 0; // size of the message that follows in pieces (End::Oversize)

  bool has_execute() const;
  // It is a FunctionCall that may do anything.
  bool calls_unknown() const { return kind == Kind::Function && !large_object; }
  // All of it done, a transaction block is open that one of its statements has begun.
  bool leaves_block_open() const;
  void clear();
};

} // namespace weir::child
