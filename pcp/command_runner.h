// Does what operators ask for: reads shared memory, signals the parent, or puts a request on its
// desk.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "common/config/config.h"
#include "common/process/role_context.h"
#include "common/shmem/node_request.h"
#include "common/shmem/views/node_view.h"
#include "pcp/answers.h"
#include "pcp/messages/pcp_protocol.h"

namespace weir::pcp {

class CommandRunner {
public:
  explicit CommandRunner(process::RoleContext& context);

  const config::Config& config() const { return *config_; }
  // The text of pcp.conf. It is read at each login, so a change needs no reload.
  // A missing file has no users. One that cannot be read keeps those that it had. Both are logged.
  const std::string& users();
  // Adopts the configuration that the parent has accepted.
  void reload();

  // Of a node request, or the number of a reload attempt.
  using Ticket = std::variant<std::uint64_t, shmem::NodeRequestDesk::Ticket>;
  struct Outcome {
    std::string answer{}; // packets
    // the parent's answer instead: call resume()
    std::optional<Ticket> awaits{};
    int signal = 0; // for the parent, when the answer is on its way
  };
  // USER: who asks, for the log. A request that is about logging in is not for here.
  Outcome run(const Request& request, const std::string& user);
  // The next step of REQUEST, once the parent has decided; nothing: it has not yet.
  std::optional<Outcome> resume(const Request& request, Ticket ticket);
  void signal_parent(int signal) const;

private:
  Outcome run_here(const Request& request);
  Outcome ask_parent(const Request& request, const std::string& user, shmem::NodeAction action,
                     int node);
  int cluster_signal(const Request& request) const;
  std::string node_info(const Request& request);
  std::string watchdog_info(const Request& request) const;
  AnswerForm reply_form();
  const shmem::NodeView& nodes();
  bool streaming() const { return config_->backend_clustering_mode == "streaming_replication"; }

  process::RoleContext& context_;
  std::shared_ptr<const config::Config> config_;
  std::string users_;
  shmem::NodeView nodes_;
  bool form_logged_ = false;
};

} // namespace weir::pcp
