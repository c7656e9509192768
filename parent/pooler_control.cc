#include "parent/pooler_control.h"

#include "common/admin/console_names.h"
#include "common/admin/pooler_rules.h"
#include "common/base/log.h"

namespace weir::parent {
namespace {

// In the order of shmem::PoolerAction.
constexpr std::string_view kPoolerCommands[] = {"",
                                                "PAUSE",
                                                "RESUME",
                                                "SUSPEND",
                                                "DISABLE",
                                                "ENABLE",
                                                "KILL",
                                                "KILL_CLIENT",
                                                "RECONNECT",
                                                "WAIT_CLOSE",
                                                "SHUTDOWN",
                                                "SHUTDOWN WAIT_FOR_CLIENTS",
                                                "SHUTDOWN WAIT_FOR_SERVERS",
                                                "RELOAD",
                                                "SET",
                                                "LIMIT STATEMENT",
                                                "CANCEL CLIENT",
                                                "CANCEL STATEMENT",
                                                "PAUSE TIMEOUT"};
static_assert(std::size(kPoolerCommands) ==
              static_cast<std::size_t>(shmem::PoolerAction::EnforcePause) + 1);

void log_limit(const shmem::StatementOverride& limit, std::string_view asked_by) {
  std::string value = std::to_string(limit.calls);
  if (limit.calls == shmem::StatementOverride::kNone) value = "NONE";
  if (limit.calls == shmem::StatementOverride::kDefault) value = "DEFAULT";
  log::print(log::Level::Log, {}, "limit of statement {:016x} set to {} by {}", limit.fingerprint,
             value, asked_by);
}

// A transaction that has sent only BEGIN has no server connection yet.
bool has_open_transaction(std::span<const shmem::SessionSlot> sessions) {
  shmem::SessionRow row;
  return std::ranges::any_of(sessions, [&row](const shmem::SessionSlot& slot) {
    return slot.read(row) && row.in_use && row.status == 'T' &&
           !admin::is_console(row.database.view());
  });
}

} // namespace

Status PoolerControl::apply(const shmem::PoolerRequest& request, std::string_view asked_by) {
  const Monotonic now = monotonic_now();
  holds_failover(now);
  if (!shutting_down()) shutdown_at_ = now;
  WEIR_TRY(admin::apply_request(*state_, request, *context_.config, monotonic_microseconds(now)));
  const std::string_view name = request.name.view();
  if (request.action == shmem::PoolerAction::LimitStatement) log_limit(request.statement, asked_by);
  log::info("{}{} command issued by {}", kPoolerCommands[static_cast<std::size_t>(request.action)],
            name.empty() ? "" : fmt::format(" '{}'", name), asked_by);
  publish();
  return {};
}

void PoolerControl::restore(std::unique_ptr<shmem::PoolerState> state) {
  state_ = std::move(state);
  state_->changed_at = monotonic_microseconds(monotonic_now());
  publish();
}

void PoolerControl::publish() const {
  context_.mapping->pooler().publish(*state_);
  context_.mapping->status().pooler_changed_at.store(state_->changed_at, std::memory_order_release);
  context_.wake_children();
}

bool PoolerControl::may_exit() const {
  // The children need a moment to apply the command, and the console to answer it.
  constexpr Milliseconds kSettle{100};
  if (!shutting_down() || monotonic_now() - shutdown_at_ < kSettle) return false;
  const bool by_servers = state_->shutdown == shmem::PoolerAction::WaitForServers;
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    const shmem::ChildRow& row = context_.mapping->child_row(slot);
    if (by_servers
            ? std::ranges::any_of(row.connections, [](const auto& count) { return count > 0; })
            : row.clients > 0)
      return false;
    if (has_open_transaction(context_.mapping->used_session_rows(slot))) return false;
  }
  return true;
}

bool PoolerControl::holds_failover(Monotonic now) {
  constexpr std::chrono::seconds kAfterResume{10};
  if (admin::pauses_nodes(*state_, *context_.config)) held_until_ = now + kAfterResume;
  return now < held_until_;
}

} // namespace weir::parent
