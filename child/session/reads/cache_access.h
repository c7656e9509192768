// What the query cache needs to know about a session: the key of its read, and which writes that
// read must see (rule 40).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "child/read/cache_rules.h"
#include "child/session/core/session_core.h"
#include "child/session/reads/read_verdict.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

// In RecentTables, stands for the results of one query string.
std::uint64_t query_string_key(std::string_view database, std::string_view text);

class CacheAccess {
public:
  CacheAccess(const SessionCore& core, const ReadVerdict& verdict, StateSync& sync)
      : core_(core), client_(core.client), verdict_(verdict), sync_(sync) {}

  // For SHOW ROUTE. Empty if the cache is off for this session.
  std::string explain(std::string_view text) const;

  // Replaces `key`. False if something that affects the reply is unknown, or the session has too
  // many settings. The batch must have passed ClientStatements::resolve_whole().
  bool make_key(const Batch& batch, std::string& key) const;
  // `last_write` covers the statement's tables.
  Freshness freshness(const Resolution& text) const;
  // The stamp of a result that this connection supplies from now on; 0 if it must not be stored.
  std::int64_t stamp_us(const Backend& backend) const;

private:
  void add_session(std::string& key) const;
  std::int64_t last_write(const Resolution& text) const;

  const SessionCore& core_;
  const ClientContext& client_;
  const ReadVerdict& verdict_;
  StateSync& sync_;
};

} // namespace weir::child
