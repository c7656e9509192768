// A complete batch that runs one read, which neither changes its session nor depends on more than
// the session's settings. Any connection with those settings can answer it. Does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "child/protocol/batch.h"
#include "child/protocol/server_statements.h"
#include "child/read/read_shape.h"
#include "child/routing/resolver.h"

namespace weir::child {

class PlainRead {
public:
  using Form = ReadShape::Form; // a Prepared one has a statement that connections share

  // `text` must be routine, and for anything but form() and can_run_on() a read.
  // Once the batch is consumed, only form() and match_reply() are valid.
  PlainRead(Batch& batch, const Resolution& text);

  Form form() const { return shape_.form(); }
  const Batch& batch() const { return *batch_; }
  const FactsPtr& facts() const { return batch_->items.front().text_facts(); }
  // A standby would accept it, so running it twice is harmless.
  bool is_repeatable() const { return is_repeatable_; }
  // It may, by now. Only a standby guarantees that such code does not write.
  bool calls_user_functions() const { return code_use_ != lb::CodeUse::None; }
  lb::CodeUse code_use() const { return code_use_; }

  // The connection has its prepared statement, if it needs one, with the columns that the client
  // expects.
  bool can_run_on(const ServerStatements& server) const;
  // Appends its messages for a connection on which it can run.
  void append_messages(ServerStatements& server, std::string& out) const;
  std::optional<std::string_view> match_reply(Bytes bytes) const {
    return shape_.match_reply(bytes, 'I');
  }

private:
  Batch* batch_;
  ReadShape shape_;
  bool is_repeatable_;
  bool has_columns_;
  lb::CodeUse code_use_;
};

} // namespace weir::child
