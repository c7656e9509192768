// The routing settings, compiled once per (re)load and then only read. Patterns:
// common/config/syntax/pattern.h.
#pragma once

#include <cstdint>
#include <string_view>

#include "analysis/object_lists.h"
#include "common/base/result.h"
#include "common/config/config.h"
#include "lb/choose.h"
#include "lb/delay.h"
#include "lb/redirect.h"

namespace weir::lb {

// disable_load_balance_on_write: what a write keeps on the primary beside the transaction that it
// is in.
enum class WriteKeeps : std::uint8_t {
  Nothing,      // off: not even its transaction
  Tables,       // dml_adaptive: what in its transaction may read what was written
  Transaction,  // nothing else
  Transactions, // trans_transaction: later transactions that may write
  Everything,   // always: all later reads
  // dml_adaptive_global: what may read a table that anybody has written a short time ago
  RecentTables,
};

// By default, balancing is on and there are no lists.
class Policy : public ObjectLists {
public:
  Policy() = default;
  // In the clustering mode raw nothing is balanced.
  explicit Policy(const config::Config& config);

  bool load_balance() const { return load_balance_; }
  WriteKeeps write_keeps() const { return write_keeps_; }

  // True if TEXT must go to the primary by primary_routing_query_pattern_list. TEXT counts with and
  // without its blanks and semicolons at the end (and at the start, with
  // ignore_leading_white_space). Linear in the text's length; without patterns it costs nothing.
  bool matches_primary_pattern(std::string_view text) const {
    return !primary_queries_.empty() && matches_primary_pattern_slow(text);
  }

  Algorithm algorithm() const { return algorithm_; }
  const DelayLimit& delay_limit() const { return delay_limit_; }

  // Where the redirect lists send the reads of such a session.
  Redirect redirect(std::string_view app_name, std::string_view database,
                    std::string_view user) const {
    return redirects_.find(app_name, database, user);
  }

private:
  bool matches_primary_pattern_slow(std::string_view text) const;

  bool load_balance_ = true;
  bool ignores_leading_space_ = true;
  WriteKeeps write_keeps_ = WriteKeeps::Transaction;
  Algorithm algorithm_ = Algorithm::Weighted;
  DelayLimit delay_limit_;
  RedirectLists redirects_;
  Patterns primary_queries_;
};

} // namespace weir::lb
