// The protocol of a client of the admin console, simple and extended (without parameters). It
// stands in the place of routing, backends and exchanges: nothing of it ever goes to a server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "child/admin/console_command.h"
#include "child/console/console.h"
#include "child/console/console_runner.h"
#include "child/console/console_services.h"
#include "child/runtime/client_connection.h"
#include "child/runtime/session_traffic.h"
#include "common/base/bytes.h"
#include "common/wire/frontend.h"

namespace weir::child {

class ConsoleClient {
public:
  ConsoleClient(const ConsoleServices& services, ClientConnection& session, SessionTraffic& traffic,
                ConsoleUser user);

  // Bytes of the client; returns how many were taken (0: more are needed, or a command is under
  // way).
  std::size_t take(Bytes bytes);
  // A command is under way: console_answered() of the session follows.
  bool busy() const { return busy_; }
  // An estimate, in bytes, for the open portals.
  std::size_t memory() const;
  void cancel() { runner_.cancel(); }
  // The session ends: nothing calls back any more.
  void abandon() { runner_.abandon(); }

  // For an upgrade, which can take the client while it is at rest.
  using Texts = std::vector<std::pair<std::string, std::string>>; // of statements, by name
  bool is_at_rest() const { return !busy_ && !skip_ && portals_.empty(); }
  ConsoleAccess access() const { return user_.access; }
  Texts statement_texts() const;
  void define(const Texts& statements);
  PoolerCommand& pooler() { return runner_.pooler(); }

private:
  struct Statement {
    admin::ConsoleCommand command;
    std::string text;
  };
  struct Portal {
    admin::ConsoleCommand command;
    LocalPortal result{};
  };

  bool take_message(char tag, Bytes body);
  template <typename Message, typename... More>
  bool take_extended(const std::optional<Message>& message,
                     void (ConsoleClient::*handle)(const Message&, More...), More... more);
  void query(std::string_view text);
  void parse(const wire::ParseMessage& message);
  void bind(const wire::BindMessage& message, Bytes body);
  void describe(const wire::DescribeMessage& message);
  void execute(const wire::ExecuteMessage& message);
  void close(const wire::CloseMessage& message);
  void send_rows(std::string out, Portal& portal, std::size_t limit);
  void run_portal(Portal& portal, std::size_t limit);
  void refuse(Error error);
  // Writes the message that `encode` appends to a string.
  void send(auto encode, const auto&... arguments);

  const ConsoleServices& services_;
  ClientConnection& session_;
  SessionTraffic& traffic_;
  const ConsoleUser user_;
  ConsoleRunner runner_;
  std::map<std::string, Statement, std::less<>> statements_;
  std::map<std::string, Portal, std::less<>> portals_;
  Portal simple_;         // of the current Query
  bool extended_ = false; // what is under way came by Execute
  bool skip_ = false;     // an error: up to Sync
  bool busy_ = false;
  bool taking_ = false;
};

} // namespace weir::child
