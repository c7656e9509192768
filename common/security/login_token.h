// The token of one server login. It waits on the event loop while the parent runs
// server_password_command, and offers one replacement if the server rejects the token.
//
// A callback may run before the call returns, and may destroy this object.
#pragma once

#include <functional>
#include <string>

#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/security/token_source.h"
#include "common/shmem/server_tokens.h"

namespace weir::security {

class LoginToken {
public:
  explicit LoginToken(EventLoop& loop) : poll_(loop, [this] { poll(); }) {}

  // Begins a login. An error may be shown to the client.
  void fetch(const TokenSource& source, shmem::TokenKey key, shmem::ServerTokens::Use use,
             std::function<void(const Status&)> done);
  // Empty unless fetch() has succeeded.
  const std::string& text() const { return text_; }

  void accepted() const;
  // The server has rejected text(). The argument is true if text() is now another token, which
  // happens once for each fetch(). Otherwise the rejection is logged, once for all processes until
  // the server accepts a token again.
  void replace(std::function<void(bool)> done);

  // No callback follows.
  void cancel() { poll_.disarm(); }

private:
  void poll();
  void log_rejection() const;

  TokenSource source_;
  shmem::TokenKey key_;
  shmem::ServerTokens::Use use_ = shmem::ServerTokens::Use::Client;
  std::function<void(const Status&)> done_;
  std::string text_;
  std::uint64_t version_ = 0;
  std::uint64_t refused_ = 0;
  Monotonic began_{};
  Timer poll_;
};

// Whether the message of a failed libpq login, with PQERRORS_VERBOSE, has an SQLSTATE of class 28.
bool reports_invalid_authorization(std::string_view message);

} // namespace weir::security
