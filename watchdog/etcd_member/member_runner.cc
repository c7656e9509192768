#include "watchdog/etcd_member/member_runner.h"

#include <utility>

namespace weir::watchdog {

void MemberRunner::start(MemberLaunch launch, Done done) {
  command::Order order;
  order.line = version_command(launch.program);
  command_.run(std::move(order), [this, launch = std::move(launch),
                                  done = std::move(done)](const command::Outcome& outcome) {
    if (outcome.end != command::Outcome::End::Exited) return done(outcome, {});
    // A program that cannot print its version is started anyway, so that its complaint is logged.
    run_member(member_command(launch, parse_etcd_version(outcome.output)), done);
  });
}

void MemberRunner::run_member(std::string line, Done done) {
  lines_.clear();
  command::Order order;
  order.line = std::move(line);
  order.on_line = [this](std::string_view output) { keep_member_line(lines_, output); };
  command_.run(std::move(order), [this, done = std::move(done)](const command::Outcome& outcome) {
    done(outcome, std::exchange(lines_, {}));
  });
}

} // namespace weir::watchdog
