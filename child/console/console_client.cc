#include "child/console/console_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "child/console/console.h"
#include "child/protocol/pgbouncer_errors.h"
#include "common/base/byte_reader.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxMessage = 16U << 10U;
constexpr std::size_t kMaxConsoleNames = 1000; // statements, and portals, of a client
constexpr std::size_t kNameShown = 63;

Error too_many(const char* what) {
  return make_error(
      sqlstate::kProgramLimitExceeded, fmt::format("too many {}", what),
      fmt::format("The admin console allows at most {} per client.", kMaxConsoleNames));
}

Error unknown_console_name(bool of_statement, std::string_view name) {
  return make_error(
      of_statement ? sqlstate::kInvalidSqlStatementName : sqlstate::kInvalidCursorName,
      fmt::format("{} \"{}\" does not exist", of_statement ? "prepared statement" : "portal",
                  name.substr(0, kNameShown)));
}

// The value of SET can be a secret. The parent logs the change without secrets.
Result<admin::ConsoleCommand> parse_console_command(std::string_view text) {
  auto command = admin::parse_console(text);
  if (!command || !command->needs_admin()) return command;
  command->logged_text =
      command->pooler == shmem::PoolerAction::Set ? "SET " + command->parameter : std::string(text);
  return command;
}

} // namespace

ConsoleClient::ConsoleClient(const ConsoleServices& services, ClientConnection& session,
                             SessionTraffic& traffic, ConsoleUser user)
    : services_(services), session_(session), traffic_(traffic), user_(std::move(user)),
      runner_(services, user_) {}

std::size_t ConsoleClient::take(Bytes bytes) {
  if (busy_ || bytes.empty()) return 0;
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, bytes);
  if (header.status == wire::FrameStatus::NeedMore) return 0;
  if (header.status == wire::FrameStatus::Violation || !header.known) {
    session_.fail(make_fatal(sqlstate::kProtocolViolation, "invalid message on the admin console"));
    return bytes.size();
  }
  if (header.total() > kMaxMessage) {
    session_.fail(make_fatal(sqlstate::kProgramLimitExceeded,
                             "message is too long for the admin console",
                             fmt::format("The limit is {} bytes.", kMaxMessage)));
    return bytes.size();
  }
  if (header.total() > bytes.size()) return 0;
  taking_ = true;
  const bool good = take_message(header.tag, bytes.subspan(5, header.total() - 5));
  taking_ = false;
  if (!good)
    session_.fail(
        make_fatal(sqlstate::kProtocolViolation,
                   fmt::format("invalid message of type \"{}\" on the admin console", header.tag)));
  return header.total();
}

void ConsoleClient::send(auto encode, const auto&... arguments) {
  std::string out;
  encode(out, arguments...);
  session_.write(out);
}

template <typename Message, typename... More>
bool ConsoleClient::take_extended(const std::optional<Message>& message,
                                  void (ConsoleClient::*handle)(const Message&, More...),
                                  More... more) {
  if (!message) return false;
  extended_ = true;
  (this->*handle)(*message, more...);
  return true;
}

// False: the message violates the protocol.
bool ConsoleClient::take_message(char tag, Bytes body) {
  switch (tag) {
  case 'Q': {
    const auto message = wire::parse_query(body);
    if (!message) return false;
    skip_ = false;
    statements_.erase("");
    portals_.clear();
    query(message->text);
    return true;
  }
  case 'X': session_.end("the client ended the session"); return true;
  case 'S':
    skip_ = false;
    portals_.clear();
    send(wire::encode_ready_for_query, 'I');
    return true;
  case 'P': return skip_ || take_extended(wire::parse_parse(body), &ConsoleClient::parse);
  case 'B': return skip_ || take_extended(wire::parse_bind(body), &ConsoleClient::bind, body);
  case 'D': return skip_ || take_extended(wire::parse_describe(body), &ConsoleClient::describe);
  case 'E': return skip_ || take_extended(wire::parse_execute(body), &ConsoleClient::execute);
  case 'C': return skip_ || take_extended(wire::parse_close(body), &ConsoleClient::close);
  case 'F':
    extended_ = false;
    refuse(make_error(sqlstate::kFeatureNotSupported,
                      "the admin console does not support function calls"));
    return true;
  case 'H':
  case 'd':
  case 'c':
  case 'f': return true; // as a server outside of COPY
  default: return false;
  }
}

// The error, and with a simple Query its end.
void ConsoleClient::refuse(Error error) {
  send(wire::encode_error,
       services_.runtime.pgbouncer_errors() ? as_pgbouncer(std::move(error)) : error);
  if (extended_) {
    skip_ = true;
  } else {
    send(wire::encode_ready_for_query, 'I');
  }
}

std::size_t ConsoleClient::memory() const {
  std::size_t bytes = 0;
  for (const auto& [name, portal] : portals_) bytes += name.size() + portal.result.memory();
  return bytes;
}

ConsoleClient::Texts ConsoleClient::statement_texts() const {
  Texts texts;
  for (const auto& [name, statement] : statements_) texts.emplace_back(name, statement.text);
  return texts;
}

void ConsoleClient::define(const Texts& statements) {
  for (const auto& [name, text] : statements) {
    if (auto command = parse_console_command(text))
      statements_.emplace(name, Statement{std::move(*command), text});
  }
}

// No message is taken while it runs: the portal stays.
void ConsoleClient::run_portal(Portal& portal, std::size_t limit) {
  const admin::ConsoleCommand& command = portal.command;
  if (command.needs_admin() && !user_.is_administrator()) {
    log::info("{} may not run: {}", user_.description, command.logged_text);
    return refuse(make_error(sqlstate::kInsufficientPrivilege, "admin access needed", {},
                             "Only users in admin_users can run this command."));
  }
  if (command.needs_admin()) log::info("{} runs: {}", user_.description, command.logged_text);
  busy_ = true;
  runner_.run(command, [this, &portal, limit](Result<LocalAnswer> answer) {
    busy_ = false;
    if (answer) {
      std::string out;
      portal.result.set_result(out, std::move(*answer), !extended_);
      send_rows(std::move(out), portal, limit);
    } else {
      refuse(answer.error());
    }
    if (!taking_) session_.resume_input();
  });
}

void ConsoleClient::query(std::string_view text) {
  extended_ = false;
  traffic_.count(shmem::Traffic::Queries);
  traffic_.count(shmem::Traffic::Transactions);
  const auto command = parse_console_command(text);
  if (!command) return refuse(command.error());
  simple_ = {*command, LocalPortal()};
  run_portal(simple_, 0);
}

// -------------------------------------------------------------------------------------------------------------
// extended

void ConsoleClient::parse(const wire::ParseMessage& message) {
  auto command = parse_console_command(message.query);
  if (!command) return refuse(command.error());
  if (!message.name.empty() && statements_.contains(message.name))
    return refuse(make_error(sqlstate::kDuplicatePreparedStatement,
                             fmt::format("prepared statement \"{}\" already exists",
                                         message.name.substr(0, kNameShown))));
  if (statements_.size() >= kMaxConsoleNames) return refuse(too_many("prepared statements"));
  statements_.insert_or_assign(std::string(message.name),
                               Statement{std::move(*command), std::string(message.query)});
  send(wire::encode_parse_complete);
}

void ConsoleClient::bind(const wire::BindMessage& message, Bytes body) {
  const auto statement = statements_.find(message.statement);
  if (statement == statements_.end()) return refuse(unknown_console_name(true, message.statement));
  if (message.value_count != 0)
    return refuse(make_error(
        sqlstate::kProtocolViolation,
        fmt::format("bind message supplies {} parameters, but admin console commands take none",
                    message.value_count)));
  Portal portal{statement->second.command, LocalPortal(result_formats(body))};
  const std::size_t columns = runner_.columns(portal.command).size();
  const std::vector<std::int16_t>& formats = portal.result.formats();
  if (std::ranges::any_of(formats, [](std::int16_t format) { return format != 0 && format != 1; }))
    return refuse(make_error(sqlstate::kInvalidParameterValue, "unsupported format code"));
  if (formats.size() > 1 && formats.size() != columns)
    return refuse(
        make_error(sqlstate::kProtocolViolation,
                   fmt::format("bind message has {} result formats but query has {} columns",
                               formats.size(), columns)));
  if (portals_.size() >= kMaxConsoleNames) return refuse(too_many("portals"));
  portals_.insert_or_assign(std::string(message.portal), std::move(portal));
  send(wire::encode_bind_complete);
}

void ConsoleClient::describe(const wire::DescribeMessage& message) {
  const bool of_statement = message.kind == 'S';
  const auto statement = of_statement ? statements_.find(message.name) : statements_.end();
  const auto portal = of_statement ? portals_.end() : portals_.find(message.name);
  if (statement == statements_.end() && portal == portals_.end())
    return refuse(unknown_console_name(of_statement, message.name));
  send(encode_description,
       runner_.columns(of_statement ? statement->second.command : portal->second.command),
       of_statement ? nullptr : &portal->second.result);
}

void ConsoleClient::execute(const wire::ExecuteMessage& message) {
  const auto portal = portals_.find(message.portal);
  if (portal == portals_.end()) return refuse(unknown_console_name(false, message.portal));
  const std::size_t limit = message.max_rows > 0 ? static_cast<std::size_t>(message.max_rows) : 0;
  if (portal->second.result.executed()) return send_rows({}, portal->second, limit);
  traffic_.count(shmem::Traffic::Queries);
  traffic_.count(shmem::Traffic::Transactions);
  run_portal(portal->second, limit);
}

void ConsoleClient::send_rows(std::string out, Portal& portal, std::size_t limit) {
  portal.result.fetch(out, limit);
  if (portal.command.kind == admin::ConsoleCommand::Kind::Empty) {
    wire::encode_empty_query_response(out);
  } else if (portal.result.has_rows()) {
    wire::encode_portal_suspended(out);
  } else {
    wire::encode_command_complete(out, portal.result.tag().empty() ? "SHOW" : portal.result.tag());
  }
  if (!extended_) wire::encode_ready_for_query(out, 'I');
  session_.write(out);
}

void ConsoleClient::close(const wire::CloseMessage& message) {
  if (message.kind == 'S') {
    statements_.erase(std::string(message.name));
  } else {
    portals_.erase(std::string(message.name));
  }
  send(wire::encode_close_complete);
}

} // namespace weir::child
