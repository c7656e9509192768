// What the query cache needs to know about a session: whether it may use the cache now, the key of
// its read, and which writes that read must see (rule 40).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "child/read/cache_rules.h"
#include "child/session/routing/router.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

// In RecentTables, stands for the results of one query string.
std::uint64_t query_string_key(std::string_view database, std::string_view text);

class CacheAccess {
public:
  CacheAccess(const ClientContext& client, const SessionState& state,
              const Transaction& transaction, const ParameterReporter& parameters,
              const ParseContext& parsing, const ConnectionSet& connections,
              const ListenState& listen, const SideEffectTracker& effects,
              const WriteTracker& writes, const CausalReads& causal, const Router& router,
              StateSync& sync)
      : client_(client), state_(state), transaction_(transaction), parameters_(parameters),
        parsing_(parsing), connections_(connections), listen_(listen), effects_(effects),
        writes_(writes), causal_(causal), router_(router), sync_(sync) {}

  // Why the session cannot use the cache now, as a clause; empty if it can.
  std::string_view objection() const;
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
  bool has_unknown_state() const;
  bool needs_server_activity() const;
  bool has_outdated_defaults(const Backend& backend) const {
    return backend.login_change < client_.login->oldest_change;
  }
  void add_session(std::string& key) const;
  std::int64_t last_write(const Resolution& text) const;

  const ClientContext& client_;
  const SessionState& state_;
  const Transaction& transaction_;
  const ParameterReporter& parameters_;
  const ParseContext& parsing_;
  const ConnectionSet& connections_;
  const ListenState& listen_;
  const SideEffectTracker& effects_;
  const WriteTracker& writes_;
  const CausalReads& causal_;
  const Router& router_;
  StateSync& sync_;
};

} // namespace weir::child
