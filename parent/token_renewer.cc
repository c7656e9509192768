#include "parent/token_renewer.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/security/token_source.h"
#include "parent/token_command.h"

namespace weir::parent {
namespace {

constexpr Milliseconds kTokenTableRetry{5};

// A command that keeps failing in the same way is logged once.
void log_token_run(const shmem::ServerTokens::Job& job, const Result<std::string>& token) {
  const auto& [host, port, user] = job.key;
  if (!token && token.error().message != job.last_problem) {
    log::warning("server_password_command for user \"{}\" on {}:{} {}", user, host, port,
                 token.error().message);
  } else if (token && !job.last_problem.empty()) {
    log::warning("server_password_command for user \"{}\" on {}:{} works again", user, host, port);
  }
}

} // namespace

void TokenRenewer::configure(std::shared_ptr<const config::Config> config) {
  const bool same = config->server_password_command == config_->server_password_command &&
                    config->server_password_users == config_->server_password_users &&
                    config->server_password_lifetime == config_->server_password_lifetime;
  config_ = std::move(config);
  if (same) return;
  for (Run& run : runs_) {
    run.stopped = true;
    run.command.stop();
  }
  must_clear_ = true;
  update();
}

void TokenRenewer::update() {
  if (must_clear_ && !table_.clear()) return timer_.arm(kTokenTableRetry);
  must_clear_ = false;
  for (auto run = runs_.begin(); run != runs_.end();) {
    if (run->result && !store(*run)) return timer_.arm(kTokenTableRetry);
    run = run->result ? runs_.erase(run) : std::next(run);
  }
  while (runs_.size() < kMaxRuns) {
    const Monotonic now = monotonic_now();
    shmem::ServerTokens::Next next = table_.take_job(now);
    if (!next.job) {
      // An armed timer may stand for a run that has ended inside start().
      const bool has_result =
          std::ranges::any_of(runs_, [](const Run& run) { return run.result.has_value(); });
      if (!has_result && next.look_again != Monotonic::max()) timer_.arm(next.look_again - now);
      return;
    }
    start(*std::move(next.job));
  }
}

void TokenRenewer::start(shmem::ServerTokens::Job job) {
  Run& run = runs_.emplace_back(loop_, std::move(job));
  auto done = [this, &run](const command::Outcome& outcome) {
    run.result = read_token(outcome);
    if (!run.stopped) log_token_run(run.job, *run.result);
    timer_.arm(Milliseconds::zero());
  };
  // A process that has not applied a reload yet may ask for any user.
  run.stopped = !security::uses_token(*config_, run.job.key.user);
  if (run.stopped) return done({});
  run.command.run(token_order(*config_, run.job.key), done);
}

bool TokenRenewer::store(const Run& run) {
  if (run.stopped) return table_.forget(run.job);
  const Result<std::string>& token = *run.result;
  if (!token) return table_.store_problem(run.job, token.error().message, monotonic_now());
  return table_.store(run.job, *token, std::chrono::seconds(config_->server_password_lifetime),
                      monotonic_now());
}

} // namespace weir::parent
