#include "parent/receiver_ping.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/base/sql_literal.h"

namespace weir::parent {
namespace {

constexpr Milliseconds kPingStatementLimit{3000};
constexpr Milliseconds kPingWithin{1500};
constexpr Milliseconds kReplyWithin{1000};
constexpr int kCountsFromReload = 160000; // earlier versions count from the last message

// No row if the role cannot see whether ALTER SYSTEM has set it.
constexpr const char* kCurrentSetting =
    "SELECT setting, sourcefile LIKE '%postgresql.auto.conf' FROM pg_catalog.pg_settings "
    "WHERE name = 'wal_receiver_timeout' AND pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') "
    "AND pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'EXECUTE')";

} // namespace

ReceiverPing::ReceiverPing(EventLoop& loop, ServerLogin standby, Milliseconds silence)
    : server_(loop, std::move(standby)), silence_(silence) {
  reply_.set(loop, [this] { restore(); });
  server_.ask(kCurrentSetting, kPingStatementLimit, [this](const Result<SqlRows>& rows) {
    rows && rows->size() == 1 && rows->front().size() == 2 ? lower(*rows) : finish(State::Failed);
  });
}

void ReceiverPing::lower(const SqlRows& rows) {
  restore_ = rows[0][1] == "t"
                 ? "ALTER SYSTEM SET wal_receiver_timeout = " + sql_literal(rows[0][0].value_or(""))
                 : "ALTER SYSTEM RESET wal_receiver_timeout";
  // A timeout below the silence would end the connection instead.
  const Milliseconds half =
      server_.server_version() >= kCountsFromReload ? kPingWithin : std::max(silence_, kPingWithin);
  set(fmt::format("ALTER SYSTEM SET wal_receiver_timeout = {}", 2 * half.count()), [this](bool ok) {
    lowered_ = ok;
    reply_.arm(ok ? kPingWithin + kReplyWithin : Milliseconds::zero());
  });
}

// Also after a failure, which may have come when the file was already written.
void ReceiverPing::restore() {
  set(restore_, [this](bool ok) {
    if (lowered_ && !ok)
      log::warning("could not restore a setting on a standby: run \"{}\" there, and reload",
                   restore_);
    finish(lowered_ ? State::Done : State::Failed);
  });
}

void ReceiverPing::set(const std::string& statement, std::function<void(bool)> then) {
  server_.ask(
      statement, kPingStatementLimit, [this, then = std::move(then)](const Result<SqlRows>& set) {
        if (!set) return then(false);
        server_.ask("SELECT pg_catalog.pg_reload_conf()", kPingStatementLimit,
                    [then](const Result<SqlRows>& reloaded) { then(reloaded.has_value()); });
      });
}

void ReceiverPing::finish(State state) {
  server_.close();
  state_ = state;
}

} // namespace weir::parent
