// The parent's side of a reload. It loads the configuration and every security file, and applies
// all of them or none. The loop keeps running while ssl_passphrase_command does. An attempt
// ends when every child has applied the result, or after kChildPatience.
#pragma once

#include <functional>
#include <memory>

#include "cluster/discovery/discovery.h"
#include "common/base/io/event.h"
#include "common/base/io/event_loop.h"
#include "common/command/command.h"
#include "common/config/loader.h"
#include "common/process/role_context.h"
#include "common/security/inputs.h"
#include "common/security/libpq_tls.h"
#include "parent/reload_file.h"

namespace weir::parent {

// A configuration that has passed every check.
struct Accepted {
  std::shared_ptr<const config::Config> config;
  std::shared_ptr<const security::Settings> security;
  std::shared_ptr<const security::LibpqTls> libpq_tls;
};

// security::load(), and what the parent's own connections need.
Result<Accepted> accept_config(std::shared_ptr<const config::Config> config,
                               security::Inputs& inputs, const std::string& password_key,
                               const security::Settings* running);

void log_load_messages(const config::LoadOutcome& outcome, const security::Settings& settings);

// For the operator. `parameters` is Reloader::pending_restart().
std::string restart_notice(const std::string& parameters);

class Reloader : public cluster::DiscoveredNodeOwner {
public:
  static constexpr std::chrono::seconds kChildPatience{5};

  // CONTEXT holds the running settings. APPLY replaces them and signals the other processes.
  using Apply = std::function<void(Accepted)>;
  Reloader(EventLoop& loop, const process::RoleContext& context, Apply apply);

  // A request during an attempt starts another one afterwards.
  // It discards what SET has changed. `done` gets the outcome.
  using Done = std::function<void(const Status&)>;
  void request(Done done = {});
  // SET on the console. It applies to the accepted files, and reads none of them again.
  // Returns a notice for the client, or nothing.
  Result<std::string> set(const std::string& name, const std::string& value);

  // The accepted contents of all files but the configuration's own, by path.
  std::map<std::string, std::string> security_files() const;
  // Applies the present contents of these files. The other files and SET are not affected.
  Status reread(const std::vector<std::string>& paths);
  bool is_running() const { return state_.begun != state_.ended; }
  // An attempt has begun and has not yet reached the children.
  bool is_loading() const { return is_running() && !children_deadline_; }

  // Discovered nodes also apply to the accepted files. They survive reloads and SET.
  const config::Discovered& discovered() const override { return discovered_; }
  bool accepts_discovered() const override { return !is_loading(); }
  Status set_discovered(const config::Discovered& discovered) override;
  // The same without APPLY, for the time before the other processes start.
  Result<Accepted> load_again(const config::Discovered& discovered,
                              const std::vector<std::string>& changed_files = {});

  // The parameters whose values in the files differ from those in effect, separated by commas.
  const std::string& pending_restart() const { return pending_restart_; }

private:
  Status read_config();
  Status check_changed_files(const std::vector<std::string>& paths);
  Status accept();
  Result<Accepted> publish(const config::Discovered& discovered);
  void note_changes();
  void apply(const Status& fetched);
  void await_children();
  void finish(const Status& outcome);
  void report() const;

  EventLoop& loop_;
  const process::RoleContext& context_;
  Apply apply_;
  ReloadState state_;
  std::string pending_restart_;
  bool requested_again_ = false;
  std::vector<Done> waiting_;        // for the next attempt
  config::SettingPairs pending_tls_; // from SET; they apply once they are valid together
  config::Discovered discovered_;
  // Of the current attempt.
  std::vector<Done> answering_;
  security::Inputs inputs_;
  config::LoadOutcome loaded_;
  command::Command passphrase_command_;
  std::optional<Monotonic> children_deadline_; // set while the children apply it
  Timer children_poll_{loop_, [this] { await_children(); }};
};

} // namespace weir::parent
