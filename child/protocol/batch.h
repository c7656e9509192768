// What a client has sent up to the point where it can be judged as a whole: one simple Query, one
// FunctionCall, or the messages of an extended batch up to Sync, Flush or 64 KiB.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "child/protocol/prepared.h"
#include "child/protocol/reply_tracker.h"
#include <algorithm>
#include <functional>

namespace weir::child {

template <typename Value, typename... Values> bool is_one_of(Value value, Values... values) {
  return ((value == values) || ...);
}

// Null unless the query string has exactly one statement.
inline const parser::Statement* only_statement(const FactsPtr& facts) {
  return facts != nullptr && facts->facts.statements.size() == 1 ? &facts->facts.statements.front()
                                                                 : nullptr;
}

inline bool is_begin(const parser::Statement& statement) {
  return statement.kind == parser::StatementKind::Begin;
}

// How the name of a statement goes to a server while connections are lent by the transaction.
enum class Naming : std::uint8_t {
  AsSent,
  Shared,       // as the shared statement's
  AlreadyThere, // a Parse of what the server has: a Close of nothing stands for it
  Nothing,      // a Close of a shared statement: the others keep it
  Foreign,      // not known, and looks like one of pgweir's own names
};

struct BatchItem {
  Sent what = Sent::Sync;
  std::size_t offset = 0; // of the message in the batch
  std::size_t size = 0;   // of the whole message
  // Parse, Bind, Describe, Close: the name meant; only valid while the batch is looked at
  std::string_view name;
  PreparedPtr statement;     // Parse: the new one; Bind, Describe, Execute: the one meant, if known
  FactsPtr facts;            // Query; or in place of the statement's, with bound values filled in
  bool limited = false;      // Execute: of some rows only
  bool fetches_more = false; // Execute: an earlier batch has begun to read its portal
  bool of_statement = false; // Describe and Close: a statement, not a portal
  // Parse, Bind, Describe and Close of a statement; valid as `name` is
  std::string_view statement_name = {};
  Naming naming = Naming::AsSent;
  // the item in front of which its statement is prepared, if the server lacks it
  std::size_t prepared_at = 0;
  // Other messages of the batch with the same statement_name; valid as `name` is.
  const BatchItem* last_parse = nullptr; // the latest Parse before this message
  bool closed_before = false;
  bool parsed_twice = false; // anywhere in the batch

  // The facts of the query string or prepared statement; null if unknown.
  const FactsPtr& text_facts() const {
    return statement != nullptr && facts == nullptr ? statement->facts : facts;
  }
  bool executes() const { return what == Sent::Query || what == Sent::Execute; }
  bool parses() const { return what == Sent::Parse; }
  bool parses_named() const { return parses() && !name.empty(); }
  bool uses_statement() const { return what == Sent::Bind || what == Sent::DescribeStatement; }
  bool closes_statement() const { return what == Sent::Close && of_statement; }
  bool names_statement() const { return parses() || uses_statement() || closes_statement(); }
  // An earlier message of the batch is the Parse of `statement`.
  bool follows_parse() const { return last_parse != nullptr && last_parse->statement == statement; }
  // The number of its shared statement; 0 if there is none.
  std::uint64_t shared_number() const {
    return statement != nullptr && statement->shared != nullptr ? statement->shared->number : 0;
  }
};

struct Batch {
  enum class Kind : std::uint8_t { None, Simple, Extended, Function };
  enum class End : std::uint8_t {
    Open,        // more is to come
    Complete,    // Query, FunctionCall, Sync
    Flush,       // what is there wants an answer
    BeforeQuery, // a Query or FunctionCall follows without a Sync
    Overflow,    // 64 KiB without an end
    Oversize,    // a message follows that is too large to be looked at as a whole
    CopyData,    // copy data follows
  };

  static constexpr std::size_t kLimit = 64U << 10U;

  Kind kind = Kind::None;
  End end = End::Open;
  std::size_t length = 0; // bytes looked at
  std::vector<BatchItem> items;
  // a statement may change the settings by which later messages are parsed
  bool changes_reading = false;

  Bytes bytes; // valid until the next call of BatchReader::keep(); without an oversize message
  bool more_follows = false;   // the client has already sent more
  bool large_object = false;   // it is a FunctionCall of lo_open() or its kin
  bool pattern = false;        // the text matches primary_routing_query_pattern_list
  std::string oversize_portal; // the names in an oversize Bind
  std::string oversize_statement;
  std::size_t oversize = 0; // size of the message that follows in pieces (End::Oversize)

  bool complete() const { return end == End::Complete; }
  // ReadyForQuery follows its replies.
  bool ends_exchange() const { return complete() || !extended(); }
  bool extended() const { return kind == Kind::Extended; }
  bool is_oversize(const BatchItem& item) const { return item.offset == length; }
  // These two are not available for an oversize message.
  Bytes message(const BatchItem& item) const { return bytes.subspan(item.offset, item.size); }
  Bytes body(const BatchItem& item) const { return message(item).subspan(5); }
  // Empty unless the item is a Query of normal size.
  std::string_view query(const BatchItem& item) const {
    return item.what == Sent::Query && !is_oversize(item) ? as_text(body(item).first(item.size - 6))
                                                          : std::string_view();
  }
  template <typename Test> bool any(Test test) const { return std::ranges::any_of(items, test); }
  // Calls `test` on the known statements that the batch executes, in order, until it returns true.
  template <typename Test> bool any_executed(Test test) const {
    return any([&](const BatchItem& item) {
      return item.executes() && item.text_facts() != nullptr &&
             std::ranges::any_of(item.text_facts()->facts.statements, std::ref(test));
    });
  }
  // Its last Bind is followed by no Execute, so a later batch needs the same connection.
  bool leaves_portal() const;
  bool has_execute() const;
  // It is a FunctionCall that may do anything.
  bool calls_unknown() const { return kind == Kind::Function && !large_object; }
  // All of it done, a transaction block is open that one of its statements has begun.
  bool leaves_block_open() const;
  // It ends one transaction and begins the next, and has nothing for that one.
  bool ends_with_new_transaction() const;
  void clear();
};

} // namespace weir::child
