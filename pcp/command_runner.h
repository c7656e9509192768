// Does what operators ask for: reads shared memory, signals the parent, or puts a request on its
// desk.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/process/role_context.h"
#include "common/shmem/node_request.h"
#include "common/shmem/node_view.h"
#include "pcp/pcp_protocol.h"

namespace weir::pcp {

class CommandRunner {
public:
  explicit CommandRunner(process::RoleContext& context)
      : context_(context), config_(context.config) {}

  const config::Config& config() const { return *config_; }
  // Takes the configuration anew, if it is without errors.
  void reload();

  struct Outcome {
    std::string answer; // packets
    // the parent's answer instead: ask answer_of()
    std::optional<shmem::NodeRequestDesk::Ticket> awaits;
    int signal = 0; // for the parent, when the answer is on its way
  };
  // USER: who asks, for the log. A request that is about logging in is not for here.
  Outcome run(const Request& request, const std::string& user);
  // What the parent has decided about REQUEST, as packets; nothing: it has not yet.
  std::optional<std::string> answer_of(const Request& request,
                                       shmem::NodeRequestDesk::Ticket ticket);
  void signal_parent(int signal) const;

private:
  Status answer(const Request& request, Outcome& outcome);
  Status ask_parent(const Request& request, const std::string& user, Outcome& outcome);
  Status node_info(const Request& request, std::string& out);
  Status check_configuration() const;
  const shmem::NodeView& nodes();
  bool streaming() const { return config_->backend_clustering_mode == "streaming_replication"; }

  process::RoleContext& context_;
  std::shared_ptr<const config::Config> config_;
  shmem::NodeView nodes_;
};

} // namespace weir::pcp
