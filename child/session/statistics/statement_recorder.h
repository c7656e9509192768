// Writes one session's finished statements to its child's statistics and to the log of slow
// statements, and finds the statement behind a pin.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>

#include "child/session/core/client_context.h"
#include "child/session/core/parse_context.h"
#include "common/admin/pins.h"
#include "common/shmem/counters/statement_table.h"

namespace weir::child {

class StatementRecorder {
public:
  StatementRecorder(const ClientContext& client, const ParseContext& parsing)
      : client_(client), parsing_(parsing) {}

  // `facts` is null if the statement is unknown. Does nothing if track_statements is off.
  void record(const FactsPtr& facts, const shmem::StatementCall& call,
              const shmem::Obstacle* obstacle = nullptr);

  // Identifies the statement's row; never 0.
  std::uint64_t key_of(const FactsPtr& facts);
  // Null if the key is 0 or has no row. Valid until the next statement is recorded.
  shmem::RecentRuns* recent_runs(std::uint64_t key) const {
    shmem::StatementRow* row = key != 0 ? client_.services.statement_table.find(key) : nullptr;
    return row != nullptr ? &row->recent_runs() : nullptr;
  }

  // Whether log_min_duration_statement applies to this many microseconds.
  bool is_slow(std::uint64_t duration) const {
    const std::int64_t limit = client_.config().log_min_duration_statement;
    return limit >= 0 && duration >= static_cast<std::uint64_t>(limit) * 1000;
  }
  // `call` covers that many statements, of which `facts` is the first. `node` is -1 if none ran it.
  void log_slow(const FactsPtr& facts, const shmem::StatementCall& call, int node,
                std::size_t statements) const;

  // A statement was sent that may pin the session.
  void add_suspect(const FactsPtr& facts);
  // The transaction's connection was released, or the session has a new pin.
  void on_released() { suspects_.clear(); }
  void on_pinned(admin::Pin pin);

private:
  shmem::StatementRow& row_of(const FactsPtr& facts);

  const ClientContext& client_;
  const ParseContext& parsing_;
  std::uint64_t login_hash_ = 0; // of database and user; 0 until it is needed
  boost::container::small_vector<FactsPtr, 2> suspects_;
};

} // namespace weir::child
