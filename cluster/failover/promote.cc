#include "cluster/failover/promote.h"

#include <utility>

#include "cluster/server_setting.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPromotionPause{20}; // between two looks
constexpr const char* kRole = "SELECT pg_catalog.pg_is_in_recovery()";

} // namespace

Promotion::Promotion(EventLoop& loop, ServerLogin standby, Milliseconds limit, Done done)
    : server_(loop, std::move(standby)), until_(monotonic_now() + limit), done_(std::move(done)) {
  next_.set(loop, [this] { look(); });
  server_.ask(kRole, time_until(until_), [this](const Result<SqlRows>& rows) {
    if (!rows) return finish(fail(rows.error()));
    first_row_text(rows) == "t" ? promote() : finish({});
  });
}

// Not waited for there, which would hide whether the server still lives.
void Promotion::promote() {
  server_.ask("SELECT pg_catalog.pg_promote(false)", time_until(until_),
              [this](const Result<SqlRows>& rows) {
                // Without an answer it may have been done.
                begun_ = rows || rows.error().sqlstate == sqlstate::kConnectionFailure;
                if (!rows) return finish(fail(rows.error()));
                if (first_row_text(rows) != "t")
                  return finish(
                      fail(make_error(sqlstate::kInternalError,
                                      "pg_promote() returned false; see the server's log")));
                next_.arm(kPromotionPause);
              });
}

void Promotion::look() {
  if (monotonic_now() >= until_)
    return finish(fail(make_error(sqlstate::kConnectionFailure,
                                  "pg_promote() was called, but the server is still in recovery")));
  // A standby that gets the request during an attempt to reconnect still pauses for
  // wal_retrieve_retry_interval. A reload ends that pause.
  if (++looks_ == 10 || looks_ == 50)
    return server_.ask("SELECT pg_catalog.pg_reload_conf()", time_until(until_),
                       [this](const Result<SqlRows>&) { look(); });
  server_.ask(kRole, time_until(until_), [this](const Result<SqlRows>& rows) {
    if (!rows) return finish(fail(rows.error()));
    first_row_text(rows) == "t" ? next_.arm(kPromotionPause) : finish({});
  });
}

void Promotion::finish(Status status) {
  server_.close();
  const Done done = std::exchange(done_, nullptr);
  done(std::move(status));
}

} // namespace weir::cluster
