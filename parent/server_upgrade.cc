// The Server as the upgrade::Host.
#include <csignal>

#include "parent/server.h"
#include "upgrade/program.h"

namespace weir::parent {

Server::Server(Accepted accepted, std::unique_ptr<upgrade::Takeover> takeover)
    : Server(std::move(accepted), -1, takeover->generation().flags, {}) {
  takeover_ = std::move(takeover);
  const upgrade::Generation& generation = takeover_->generation();
  sockets_.restore(generation.client_sockets);
  sockets_.apply_tcp_parameters(*config_);
  pcp_sockets_.restore(generation.pcp_sockets);
  http_sockets_.restore(generation.http_sockets);
  context_.takes_over = true;
}

void Server::close_upgrade_descriptors() {
  if (takeover_ != nullptr) takeover_->close_descriptors();
  upgrader_.close_descriptors();
  relays_.close_channels();
}

std::vector<upgrade::Forked> Server::processes() {
  return supervisor_->followers();
}

std::string Server::obstacle() {
  if (is_stopping_ || pooler_.shutting_down()) return "pgweir is stopping";
  if (reloader_->is_running()) return "a reload is running";
  if (is_changing_nodes())
    return "a change of the primary, a recovery or a node's script is running";
  // A new program would wait for promote_startup_delay.
  if (cluster_->has_lost_primary()) return "the primary is down or does not answer";
  if (!cluster_->is_stored()) return "the status file cannot be written";
  if (!ready_) return "pgweir is starting";
  if (inbox_.has_unanswered()) return "a command of the console or of PCP is running";
  // They may still commit, and the new program would not know of those writes.
  if (!context_.ledger->orphans().empty())
    return "server processes of a child that has crashed are still running; try again shortly";
  return {};
}

bool Server::is_changing_nodes() {
  return cluster_->is_changing();
}

void Server::describe(upgrade::Generation& generation) {
  generation.flags = flags_;
  generation.flags.discard_status = false;
  generation.client_sockets = sockets_.saved();
  generation.pcp_sockets = pcp_sockets_.saved();
  generation.http_sockets = http_sockets_.saved();
}

void Server::kill_processes(bool all) {
  all ? supervisor_->signal_all(SIGKILL) : supervisor_->kill_stateless();
}

void Server::start(upgrade::Member::Kind role, upgrade::Packet* state) {
  context_.predecessor = state;
  supervisor_->start_role(role);
  context_.predecessor = nullptr;
}

void Server::on_taken_over() {
  context_.takes_over = false;
  // No health check has watched the roles' defaults in between, so the children read them again.
  ++context_.mapping->status().role_settings_changes;
  supervisor_->start_roles(); // first, so that they close the descriptors of the takeover
  loop_.destroy_later(std::move(takeover_));
  relays_.update(context_);
  problems_->publish();
  ready_ = true;
  upgrade::block_control_signals(false);
}

} // namespace weir::parent
