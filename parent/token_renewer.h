// Runs server_password_command for the keys of shmem::ServerTokens that are due, a few at a time.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/shmem/server_tokens.h"

namespace weir::parent {

class TokenRenewer {
public:
  static constexpr std::size_t kMaxRuns = 4;

  TokenRenewer(EventLoop& loop, shmem::ServerTokens& table,
               std::shared_ptr<const config::Config> config)
      : loop_(loop), table_(table), config_(std::move(config)) {}

  // If the command, its users or the lifetime have changed, kills the runs and drops all tokens.
  void configure(std::shared_ptr<const config::Config> config);
  // Call it when another process has woken the parent.
  void update();

private:
  struct Run {
    Run(EventLoop& loop, shmem::ServerTokens::Job started)
        : job(std::move(started)), command(loop) {}
    shmem::ServerTokens::Job job;
    command::Command command;
    bool stopped = false;
    std::optional<Result<std::string>> result; // until the table has it
  };

  void start(shmem::ServerTokens::Job job);
  bool store(const Run& run);

  EventLoop& loop_;
  shmem::ServerTokens& table_;
  std::shared_ptr<const config::Config> config_;
  bool must_clear_ = false;
  std::list<Run> runs_;
  Timer timer_{loop_, [this] { update(); }};
};

} // namespace weir::parent
