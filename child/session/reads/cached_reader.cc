#include "child/session/reads/cached_reader.h"

#include <algorithm>
#include <utility>

#include "child/routing/tie_use.h"
#include "child/session/statistics/statement_log.h"
#include "child/state/server_timeouts.h"

namespace weir::child {
namespace {

std::string_view text_of_read(const Batch& batch) {
  const BatchItem& first = batch.items.front();
  return batch.extended() ? first.statement->text() : batch.query(first);
}

} // namespace

Step CachedReader::serve(Batch& batch) {
  if (stage_ >= Stage::Missed) return Step::Next;
  const bool has_waited = std::exchange(stage_, Stage::Missed) == Stage::HasWaited;
  const FactsPtr* facts = statements_.resolve_whole(batch);
  if (facts == nullptr) return Step::Next;
  client_.services.resolver.refresh();
  const Resolution& text = core_.parsing.resolve(*facts);
  if (!lb::may_cache(text.cacheability.bar, lb::read_cache_hint(text_of_read(batch))))
    return Step::Next;
  std::string& key = client_.services.runtime.message_room();
  if (!verdict_.objection(Reader::Cached).empty() || !access_.make_key(batch, key))
    return Step::Next;

  // The samples show that nothing has changed, and how far the standbys have replayed.
  if (client_.servers->replicates() && cache().wants_sample())
    client_.services.cluster.request_sample_after_read(client_.now_ms());
  const Lookup lookup{batch, *facts, cache().key_of(key), access_.freshness(text)};
  const ResultStore::Result* result = cache().find(lookup.key);
  if (result != nullptr && is_valid(result->origin, lookup.rules)) {
    deliver(lookup, *result);
    host_.on_read_done(client_.now());
    return Step::Restart;
  }
  CacheFill* other = cache().find_fill(lookup.key);
  if (other != nullptr && !has_waited && may_wait(lookup, *other)) {
    other->waiters.push_back(*this);
    stage_ = Stage::Waiting;
    return Step::park(ClientState::AwaitFill);
  }
  cache().count_miss();
  if (other == nullptr) start_fill(lookup);
  return Step::Next;
}

bool CachedReader::is_valid(const ResultOrigin& origin, Freshness rules) const {
  const RecentTables& recent = client_.services.recent_tables;
  rules.last_write =
      std::max({rules.last_write, recent.started_at(), recent.last_note(origin.query_key)});
  return origin.catalog_epoch == client_.catalog_epoch() && is_fresh(origin.stamp_us, rules);
}

void CachedReader::deliver(const Lookup& lookup, const ResultStore::Result& result) {
  cache().count_hit();
  cache().record_of(recorder_.key_of(lookup.facts)).on_hit();
  const BatchItem& first = lookup.batch.items.front();
  if (first.what != Sent::Bind) statements_.on_local(first);
  core_.state.on_query();
  causal_.on_cached_read(lookup.rules.last_write);
  if (client_.may_log_traffic()) log_cached_read(client_, lookup.batch);

  std::string& reply = client_.services.runtime.message_room(); // the key is no longer needed
  reply = result.reply;
  wire::encode_ready_for_query(reply, core_.transaction.status());
  core_.output.write_soon(as_bytes(reply));
  client_.traffic.count(shmem::Traffic::Sent, reply.size());
  recorder_.record(
      lookup.facts,
      {.server = shmem::StatementCall::Server::Cache, .rows = result.rows, .bytes = reply.size()});
}

bool CachedReader::may_wait(const Lookup& lookup, const CacheFill& fill) const {
  constexpr Milliseconds kPatience{2000};
  // The server does not count the wait, so that must be a small part of the session's limit.
  const Milliseconds limit = statement_limit(core_.state, client_.login->timeouts);
  if (limit.count() > 0 && limit < 10 * kPatience) return false;
  // The other session may need this one's connection, or wait behind its locks.
  const bool may_block_it =
      core_.transaction.node() >= 0 || (client_.shares_connections() && !core_.connections.empty());
  return !may_block_it && is_valid(fill.origin, lookup.rules) && !core_.has_waited(kPatience);
}

void CachedReader::on_fill_ended() {
  stage_ = Stage::HasWaited;
  host_.serve_again_soon();
}

void CachedReader::start_fill(const Lookup& lookup) {
  const Batch& batch = lookup.batch;
  statement_ = recorder_.key_of(lookup.facts);
  const bool is_wanted = cache().record_of(statement_).on_miss();
  const bool is_being_written = lookup.rules.last_write > monotonic_milliseconds(monotonic_now());
  if (!is_wanted || is_being_written || binds_date_word(batch)) return;
  abandon();
  // Until the read is sent, the stamp only decides whether other sessions wait.
  fill_ = cache().start_fill(
      lookup.key, {.stamp_us = lookup.rules.now_us,
                   .catalog_epoch = client_.resolved_epoch(),
                   .query_key = query_string_key(client_.catalog(), text_of_read(batch))});
  if (fill_ == nullptr) return;
  last_write_ = lookup.rules.last_write;
  shape_ = ReadShape(batch);
  stage_ = Stage::Filling;
}

void CachedReader::start_copy(const Backend& backend) {
  fill_->origin.stamp_us = access_.stamp_us(backend);
  // A standby's horizon advances only with a request for a sample.
  constexpr std::int64_t kRecentUs = 100'000;
  const bool lacks_write = fill_->origin.stamp_us / 1000 <= last_write_;
  const bool is_old = client_.now_us() - fill_->origin.stamp_us > kRecentUs;
  if (!client_.is_primary(backend) && (lacks_write || is_old))
    client_.services.cluster.request_sample(client_.now_ms());
  if (lacks_write) return abandon();
  core_.output.set_tap(this);
}

void CachedReader::on_reply_bytes(Bytes bytes) {
  if (cache().append(*fill_, bytes)) return;
  cache().record_of(statement_).on_too_large();
  abandon();
}

void CachedReader::store() {
  const std::optional<std::string_view> tag =
      shape_.match_reply(as_bytes(fill_->reply), core_.transaction.status());
  if (!tag) return abandon();
  core_.output.set_tap(nullptr);
  const std::size_t size = fill_->reply.size() - ReadShape::kReadySize;
  cache().finish(std::move(fill_), size, rows_in_tag(*tag));
}

void CachedReader::abandon() {
  if (fill_ == nullptr) return;
  core_.output.set_tap(nullptr);
  cache().abandon(std::move(fill_));
}

} // namespace weir::child
