#include "child/session/core/setup_runner.h"

#include "common/wire/encode.h"

namespace weir::child {

SetupQueryPtr setup_messages(Backend& backend, std::string messages, SetupQuery::Handler handler,
                             int ready_count) {
  return std::make_unique<SetupQuery>(
      SetupQuery{backend, std::move(messages), std::move(handler), ready_count});
}

SetupQueryPtr setup_sql(Backend& backend, std::string_view sql, SetupQuery::Handler handler) {
  std::string message;
  wire::encode_query(message, sql);
  return setup_messages(backend, std::move(message), std::move(handler));
}

SetupQueryPtr setup_abort(Backend& backend, Error error) {
  return setup_sql(backend, "ROLLBACK TO SAVEPOINT \"pgweir: the statement is invalid\"",
                   [error = std::move(error)](InternalResult& result) {
                     result.error = error;
                     return SetupOutcome::Refuse;
                   });
}

void encode_named_run(std::string& messages, std::string_view name, std::string_view sql) {
  wire::encode_parse(messages, name, sql);
  wire::encode_bind(messages, name, name, {});
  wire::encode_execute(messages, name, 0);
  wire::encode_close(messages, 'P', name);
  wire::encode_close(messages, 'S', name);
}

SetupQueryPtr setup_named(Backend& backend, std::string messages, SetupQuery::Handler handler) {
  wire::encode_sync(messages);
  auto query = setup_messages(backend, std::move(messages), std::move(handler));
  query->keeps_unnamed = true;
  return query;
}

// Two exchanges. The second one cleans up, even if the first has failed.
SetupQueryPtr setup_check(Backend& backend, std::initializer_list<std::string_view> statements,
                          SetupQuery::Handler handler) {
  static constexpr std::string_view kName = "pgweir_check";
  std::string messages;
  const auto run = [&](std::string_view sql) { encode_named_run(messages, kName, sql); };
  const bool in_transaction = backend.status != 'I';
  if (in_transaction) run("SAVEPOINT pgweir_check");
  for (const std::string_view sql : statements) run(sql);
  wire::encode_sync(messages);
  wire::encode_close(messages, 'P', kName);
  wire::encode_close(messages, 'S', kName);
  if (in_transaction) {
    run("ROLLBACK TO pgweir_check");
    run("RELEASE pgweir_check");
  }
  auto query = setup_named(backend, std::move(messages), std::move(handler));
  query->ready_count = 2;
  return query;
}

void SetupRunner::start(SetupQueryPtr query, Done done) {
  Backend& backend = query->backend;
  query->sent_at = client_.now();
  if (!query->keeps_unnamed) backend.prepared.erase(std::string());
  auto finished = [this, &backend, user = backend.user(),
                   done = std::move(done)](InternalResult& result) {
    if (!result.lost) backend.set_user(user);
    done(*take(backend).query, result);
  };
  // The client's own statement would wait for the same lock. Its time limits
  // apply, so this deadline is only a backstop.
  Milliseconds timeout(client_.config().internal_query_timeout);
  if (query->takes_locks) timeout = std::max<Milliseconds>(timeout, std::chrono::hours(1));
  InternalQuery* internal =
      InternalQuery::start(client_.services, backend, std::move(query->messages),
                           query->ready_count, std::move(finished), timeout);
  running_.push_back({std::move(query), internal});
}

SetupRunner::Running SetupRunner::take(const Backend& backend) {
  const auto it =
      std::ranges::find(running_, &backend, [](auto& one) { return &one.query->backend; });
  Running taken = std::move(*it);
  running_.erase(it);
  return taken;
}

void SetupRunner::abandon(const Backend& backend) {
  if (uses(backend)) take(backend).internal->abandon();
}

const SetupQuery* SetupRunner::foreground() const {
  for (const Running& one : running_) {
    if (one.query->handler) return one.query.get();
  }
  return nullptr;
}

} // namespace weir::child
