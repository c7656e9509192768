#include "cluster/failover/receiver_ping.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/base/sql_literal.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPingStatementLimit{3000};
constexpr Milliseconds kLeastSilence{1500};
constexpr Milliseconds kPingAfterReload{1000};
constexpr Milliseconds kReplyWithin{1000};
constexpr Milliseconds kAppliedWithin{300};
constexpr const char* kReloadConf = "SELECT pg_catalog.pg_reload_conf()";
// The last digits of a lowered value. Another member's must not be mistaken for the operator's.
constexpr std::string_view kLoweredMark = "017";
constexpr int kCountsFromReload = 160000; // earlier versions count from the last message

// No row if the role cannot see whether ALTER SYSTEM has set it.
constexpr const char* kCurrentSetting =
    "SELECT setting, sourcefile LIKE '%postgresql.auto.conf' FROM pg_catalog.pg_settings "
    "WHERE name = 'wal_receiver_timeout' AND pg_catalog.pg_has_role('pg_read_all_settings', 'USAGE') "
    "AND pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'EXECUTE')";

} // namespace

ReceiverPing::ReceiverPing(EventLoop& loop, ServerLogin standby, Milliseconds silence)
    : server_(loop, std::move(standby)), silence_(silence),
      applied_(loop, [this] { restore_file(); }), replied_(loop, [this] { reload(); }) {
  server_.ask(kCurrentSetting, kPingStatementLimit, [this](const Result<SqlRows>& rows) {
    rows && rows->size() == 1 && rows->front().size() == 2 ? lower(*rows) : finish(State::Failed);
  });
}

void ReceiverPing::lower(const SqlRows& rows) {
  if (rows[0][0].value_or("").ends_with(kLoweredMark)) return reload();
  restore_ = rows[0][1] == "t"
                 ? "ALTER SYSTEM SET wal_receiver_timeout = " + sql_literal(rows[0][0].value_or(""))
                 : "ALTER SYSTEM RESET wal_receiver_timeout";
  // A timeout below the silence would end the connection instead.
  const bool from_reload = server_.server_version() >= kCountsFromReload;
  const Milliseconds half = from_reload ? kPingAfterReload : std::max(silence_, kLeastSilence);
  ping_within_ = from_reload ? half : half - silence_;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(2 * half).count();
  const auto on_set = [this](const Result<SqlRows>& set) {
    // A lost connection leaves open whether the file was written.
    if (!set) return server_.server_version() == 0 ? restore_file() : finish(State::Failed);
    server_.ask(kReloadConf, kPingStatementLimit, [this](const Result<SqlRows>& reloaded) {
      lowered_ = reloaded.has_value();
      applied_.arm(kAppliedWithin);
    });
  };
  server_.ask(fmt::format("ALTER SYSTEM SET wal_receiver_timeout = {}{}", seconds, kLoweredMark),
              kPingStatementLimit, on_set);
}

void ReceiverPing::restore_file() {
  server_.ask(restore_, kPingStatementLimit, [this](const Result<SqlRows>& restored) {
    if (!restored)
      log::warning("could not restore wal_receiver_timeout on a standby: run \"{}\" there",
                   restore_);
    replied_.arm(ping_within_ + kReplyWithin - kAppliedWithin);
  });
}

void ReceiverPing::reload() {
  server_.ask(kReloadConf, kPingStatementLimit,
              [this](const Result<SqlRows>&) { finish(lowered_ ? State::Done : State::Failed); });
}

void ReceiverPing::finish(State state) {
  server_.close();
  state_ = state;
}

} // namespace weir::cluster
