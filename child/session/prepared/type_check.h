// Keeps a prepared statement's types as its client knows them, on every connection. A server infers
// them again when pgweir prepares another copy, and DDL may have changed them by then.
//
// Parameters: the types that the server infers at the client's Parse are recorded, and every later
// Parse states them.
//
// Columns: a copy is described just before the first Bind that relies on an earlier description.
// The rest of the batch is withheld until the reply. If the columns differ, the copy is closed, so
// that the Bind fails in its place. From then on the server itself rejects a change of the copy.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "child/backend/backend.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"

namespace weir::child {

// Call on an idle connection. The shared statements whose columns differ from those that the
// batch's client knows are prepared again, because the client's may be the newer ones.
void drop_copies_with_other_columns(ServerStatements& server, const Batch& batch);

class TypeCheck {
public:
  TypeCheck(SessionCore& core, ClientStatements& statements)
      : core_(core), statements_(statements) {}

  // Sending, for each message in order. `out` ends where the added messages belong.
  bool needs_check(const ServerStatements& server, const Batch& batch, const BatchItem& item) const;
  // Before that Bind.
  void add_check(const BatchItem& bind, std::string& out);
  // Call after the exchange has recorded the message.
  void on_sent(const BatchItem& item);
  static bool needs_description(const Batch& batch, const BatchItem& item);
  // After that Parse.
  void add_description(const BatchItem& parse, std::string& out);
  // Removes from the finished `out` what has to wait for a reply.
  void withhold(std::string& out);
  // Nothing else may be sent meanwhile.
  bool is_withholding() const { return withheld_ != nullptr; }

  // Replies to Describe. Call after Exchange::feed().
  void on_parameter_types(Bytes body);
  void on_columns(Backend& backend, ResultShape shape);
  // Call after any ErrorResponse. True if it stands for changed_shape_error().
  bool on_error(Backend& backend, const Progress& failed);
  // An exchange has ended, or its connection is lost.
  void on_finished();

private:
  struct Describe {
    PreparedPtr statement;    // null if it is unknown
    std::uint64_t shared = 0; // the number of the described copy; 0 under the client's name
    bool is_check = false;
  };
  struct Withheld {
    std::string bytes;
    std::deque<std::size_t> starts;                         // of the part behind each check
    boost::unordered_flat_map<std::uint64_t, bool> checked; // by generation
  };

  void expect(Describe describe);
  void describe(const BatchItem& item, bool is_check, std::string& out);
  void send_next_part(Backend& backend, std::string_view closed);
  void reject(Backend& backend, const Describe& check);

  SessionCore& core_;
  ClientStatements& statements_;
  std::vector<Describe> described_; // the last entries are outstanding
  std::unique_ptr<Withheld> withheld_;
  bool has_rejected_ = false;
};

} // namespace weir::child
