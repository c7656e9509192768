// A session's use of the query cache: answers a read from it, waits for another session that
// fetches the same result, or copies the server's reply into it. A result is validated when it is
// used, so a write sends no message to any cache (rule 40).
#pragma once

#include <cstdint>
#include <memory>

#include "child/read/query_cache.h"
#include "child/read/read_shape.h"
#include "child/session/core/session_core.h"
#include "child/session/reads/cache_access.h"
#include "child/session/statistics/statement_recorder.h"

namespace weir::child {

class CachedReader final : private FillWaiter, private ReplyTap {
public:
  CachedReader(SessionCore& core, const ReadVerdict& verdict, const CacheAccess& access,
               CausalReads& causal, ClientStatements& statements, StatementRecorder& recorder,
               ReadHost& host)
      : core_(core), client_(core.client), verdict_(verdict), access_(access), causal_(causal),
        statements_(statements), recorder_(recorder), host_(host) {}
  ~CachedReader() { abandon(); }
  CachedReader(const CachedReader&) = delete;
  CachedReader& operator=(const CachedReader&) = delete;

  // Only while no reply is outstanding. Next: the batch takes the normal path. Restart:
  // on_read_done() has been called. Park: serve_again_soon() follows, unless the wait ends before.
  Step serve(Batch& batch);
  void stop_waiting() { unlink(); }
  // The current batch is about to run on this connection.
  void on_sent(const Backend& backend) {
    if (stage_ == Stage::Filling && fill_ != nullptr) start_copy(backend);
  }
  void next_batch() { stage_ = Stage::New; }
  // An exchange has ended. If the client got a whole reply without an error, it is stored.
  void on_finished() {
    if (fill_ != nullptr) store();
  }
  void abandon();

private:
  // Of the current batch.
  enum class Stage : std::uint8_t { New, Waiting, HasWaited, Missed, Filling };
  struct Lookup {
    const Batch& batch;
    const FactsPtr& facts;
    CacheKey key;
    Freshness rules;
  };

  void on_fill_ended() override;
  void on_reply_bytes(Bytes bytes) override;

  QueryCache& cache() const { return client_.services.query_cache; }
  bool is_valid(const ResultOrigin& origin, Freshness rules) const;
  void deliver(const Lookup& lookup, const ResultStore::Result& result);
  bool may_wait(const Lookup& lookup, const CacheFill& fill) const;
  void start_fill(const Lookup& lookup);
  void start_copy(const Backend& backend);
  void store();

  SessionCore& core_;
  const ClientContext& client_;
  const ReadVerdict& verdict_;
  const CacheAccess& access_;
  CausalReads& causal_;
  ClientStatements& statements_;
  StatementRecorder& recorder_;
  ReadHost& host_;

  std::unique_ptr<CacheFill> fill_;
  // These three are of the fill.
  std::uint64_t statement_ = 0; // see QueryCache::record_of()
  std::int64_t last_write_ = 0;
  ReadShape shape_;
  Stage stage_ = Stage::New;
};

} // namespace weir::child
