// What a client is told that waited for a server connection in vain. Pure.
#pragma once

#include <cstdint>

#include "child/runtime/usage_counts.h"
#include "common/base/error.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/ledger/ledger.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

// LIMIT is what said no; None: max_pool of this process, or the server itself. WAITED in seconds.
// SET: limits set at run time that bear on POOL.
Error no_connection_in_time(ledger::Limit limit, const ledger::PoolName& pool,
                            const config::Config& config, const config::RuntimeOverrides& set,
                            std::int64_t waited);
// Adds to the hint of such an error what holds the pool's connections, and the remedy for that.
Error with_holders(Error error, const Holders& holders, bool pools_sessions);
// query_wait_timeout, for a statement that was over its share of the pool.
Error no_share_in_time(std::uint64_t fingerprint, std::int64_t waited);
// overload_wait_timeout. The statement holds that many of the pool's connections.
Error statement_overloads_pool(std::uint64_t fingerprint, std::int64_t connections,
                               std::int64_t capacity, const config::Config& config);
// LIMIT STATEMENT or statement_limits.
Error statement_is_limited(std::uint64_t fingerprint, std::int32_t limit);
// More connections, or names of databases and users, than pgweir keeps account of.
Error no_room_in_ledger();
// For an error's detail: why a writable node is not the primary, if there is such a node.
std::string refused_primary_or(const shmem::NodeView& view, std::string_view otherwise);
// No node has been reachable for server_login_wait.
Error nothing_is_reachable(const shmem::NodeView& view);
// Of a write that would have to wait for a primary.
Error is_isolated();

} // namespace weir::child
