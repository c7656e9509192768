// Replies that pgweir gives in place of a server.
#pragma once

#include "child/protocol/reply_tracker.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {

enum class LocalReply : std::uint8_t {
  NeedsServer,
  Partial, // call again with the same batch
  Done,
  Failed, // the rest is skipped, up to Sync
};

// The reply to one message of a statement without parameters and rows. Sync gets none.
inline void encode_empty_reply(std::string& out, Sent message, std::string_view tag = {}) {
  switch (message) {
  case Sent::Parse: return wire::encode_parse_complete(out);
  case Sent::Bind: return wire::encode_bind_complete(out);
  case Sent::DescribeStatement: wire::encode_parameter_description(out, {}); [[fallthrough]];
  case Sent::DescribePortal: return wire::encode_no_data(out);
  case Sent::Close: return wire::encode_close_complete(out);
  case Sent::Sync: return;
  default: return wire::encode_command_complete(out, tag);
  }
}

inline Error in_failed_transaction() {
  return make_error(
      sqlstate::kInFailedTransaction,
      "current transaction is aborted, commands ignored until end of transaction block");
}

} // namespace weir::child
