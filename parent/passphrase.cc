#include "parent/passphrase.h"

#include <chrono>
#include <optional>
#include <utility>

#include "common/command/placeholders.h"
#include "common/security/policy.h"
#include "common/security/tls_options.h"

namespace weir::parent {
namespace {

constexpr std::chrono::seconds kPassphraseLimit{30};

} // namespace

void fetch_passphrase(command::Command& command, const config::Config& config,
                      security::Inputs& inputs, std::function<void(Status)> done) {
  if (config.ssl_passphrase_command.empty() || !security::needs_passphrase(config, inputs))
    return done({});
  command::Order order;
  order.line =
      command::expand_unquoted(config.ssl_passphrase_command, {{'p', "Enter PEM pass phrase:"}});
  order.purpose = command::Purpose::Answer;
  order.limit = kPassphraseLimit;
  command.run(std::move(order), [&, done = std::move(done)](const command::Outcome& outcome) {
    if (!outcome.ok()) {
      return done(fail(security::setting_error(config, "ssl_passphrase_command",
                                               "the command " + outcome.problem)));
    }
    inputs.set_passphrase(outcome.output.substr(0, outcome.output.find_first_of("\r\n")));
    done({});
  });
}

Status await_passphrase(const config::Config& config, security::Inputs& inputs) {
  EventLoop loop;
  command::Command command(loop);
  std::optional<Status> outcome;
  fetch_passphrase(command, config, inputs, [&](Status status) { outcome = std::move(status); });
  while (!outcome) loop.turn();
  return *outcome;
}

} // namespace weir::parent
