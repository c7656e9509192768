#include "cluster/promote.h"

#include <algorithm>
#include <utility>

#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPromotionPause{20}; // between two looks
constexpr const char* kRole = "SELECT pg_catalog.pg_is_in_recovery()";

bool is_true(const SqlRows& rows) {
  return rows.size() == 1 && rows[0].size() == 1 && rows[0][0] == "t";
}

} // namespace

Promotion::Promotion(EventLoop& loop, ServerLogin standby, Milliseconds limit, Done done)
    : loop_(loop), server_(loop, std::move(standby)), until_(monotonic_now() + limit),
      done_(std::move(done)) {
  next_.set(loop_, [this] { look(); });
  server_.ask(kRole, left(), [this](const Result<SqlRows>& rows) {
    if (!rows) return finish(fail(rows.error()));
    is_true(*rows) ? promote() : finish({});
  });
}

Milliseconds Promotion::left() const {
  return std::max(std::chrono::duration_cast<Milliseconds>(until_ - monotonic_now()),
                  Milliseconds(1));
}

// Not waited for there, which would hide whether the server still lives.
void Promotion::promote() {
  server_.ask("SELECT pg_catalog.pg_promote(false)", left(), [this](const Result<SqlRows>& rows) {
    // Without an answer it may have been done.
    begun_ = rows || rows.error().sqlstate == sqlstate::kConnectionFailure;
    if (!rows) return finish(fail(rows.error()));
    if (!is_true(*rows))
      return finish(fail(make_error(sqlstate::kInternalError,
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
    return server_.ask("SELECT pg_catalog.pg_reload_conf()", left(),
                       [this](const Result<SqlRows>&) { look(); });
  server_.ask(kRole, left(), [this](const Result<SqlRows>& rows) {
    if (!rows) return finish(fail(rows.error()));
    is_true(*rows) ? next_.arm(kPromotionPause) : finish({});
  });
}

void Promotion::finish(Status status) {
  server_.close();
  const Done done = std::exchange(done_, nullptr);
  done(std::move(status));
}

} // namespace weir::cluster
