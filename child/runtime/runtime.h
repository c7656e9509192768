// The event loop, the current configuration and the buffers that a child's components share.
// Runtime never returns another component.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/admin/causes.h"
#include "common/base/io/event_loop.h"
#include "common/base/random.h"
#include "common/config/modes.h"
#include "common/config/route.h"
#include "common/process/role_context.h"
#include "common/security/settings.h"
#include "lb/policy.h"

namespace weir::child {

using admin::CloseCause;
using admin::RetryCause;

class Runtime {
public:
  static constexpr std::size_t kReadSize = 64U << 10U; // one read of a socket
  // In order: a child never returns to an earlier phase. Draining: only this child ends.
  enum class Phase : std::uint8_t { Serving, Draining, SmartStop, FastStop };

  explicit Runtime(process::RoleContext& context);

  // Invalidates references to the previous configuration, security settings and policy.
  void configure(std::shared_ptr<const config::Config> config,
                 std::shared_ptr<const security::Settings> security);
  const config::Config& config() const { return *config_; }
  const config::Modes& modes() const { return modes_; }
  config::RoutePtr route(std::string_view database, std::string_view user = {}) const {
    return routes_.find(database, user);
  }
  const security::Settings& security() const { return *security_; }
  // How long clients wait for a server that cannot be reached.
  std::chrono::seconds login_wait() const {
    return std::chrono::seconds(config_->server_login_wait >= 0 ? config_->server_login_wait
                                                                : config_->server_login_retry);
  }
  // Increases whenever a reload changes the TLS settings for servers.
  std::uint32_t server_tls_version() const { return server_tls_version_; }
  const lb::Policy& policy() const { return policy_; }
  // Some pool uses transaction or statement pooling.
  bool lends() const { return lends_; }
  bool has_session_pools() const { return has_session_pools_; }
  std::int32_t smallest_pool() const { return smallest_pool_; }
  // Plain reads may take the fast path.
  bool lets_reads_through() const { return lets_reads_through_; }
  // Reads may go to standbys whose WAL positions are known, so causal_reads applies.
  bool checks_replay() const { return checks_replay_; }
  // Causal reads or the query cache need the writes whose outcome is not known yet: see WriteMarks.
  bool marks_writes() const { return checks_replay_ || policy_.caches_results(); }
  // Statements are logged or reported in notices, unless a session overrides that.
  bool tells_statements() const { return tells_statements_; }

  // error_compatibility and log_format.
  bool pgbouncer_errors() const { return modes_.pgbouncer.error_texts; }
  bool pgbouncer_log() const { return modes_.pgbouncer.log_texts; }
  // For a new client or server connection. Unique over all children.
  std::uint64_t next_serial() const;
  // Of all children.
  shmem::ConnectionEvents& events() const;
  void count_retry(RetryCause cause) const { ++events().retried[static_cast<std::size_t>(cause)]; }

  EventLoop& loop() { return loop_; }
  process::RoleContext& context() const { return context_; }
  Random& random() { return random_; }
  // The buffer for socket reads. Its contents are valid until the next read.
  std::span<std::byte> scratch() { return scratch_; }
  // A reusable buffer for assembling outgoing messages.
  std::string& message_room() { return message_room_; }

  void enter(Phase phase) { phase_ = std::max(phase_, phase); }
  Phase phase() const { return phase_; }
  bool draining() const { return phase_ >= Phase::Draining; }
  bool stopping() const { return phase_ >= Phase::SmartStop; }

  void wake_child(int slot) const;
  void wake_children() const;

private:
  process::RoleContext& context_;
  EventLoop loop_;
  std::shared_ptr<const config::Config> config_;
  config::Modes modes_;
  mutable config::RouteTable routes_{nullptr};
  std::shared_ptr<const security::Settings> security_;
  std::uint32_t server_tls_version_ = 0;
  lb::Policy policy_;
  bool lends_ = false;
  bool has_session_pools_ = false;
  std::int32_t smallest_pool_ = 0;
  bool checks_replay_ = false;
  bool lets_reads_through_ = false;
  bool tells_statements_ = false;
  Phase phase_ = Phase::Serving;
  Random random_;
  std::vector<std::byte> scratch_;
  std::string message_room_;
};

} // namespace weir::child
