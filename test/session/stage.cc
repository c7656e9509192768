#include "test/session/stage.h"

#include <fmt/format.h>

#include <csignal>
#include <stdexcept>

#include "common/base/log.h"
#include "common/base/log_file.h"
#include "test/support/initialized.h"

namespace weir::test {

Stage::Stage(const Settings& changes, Transport transport)
    : network_(clock_, servers_, files_.folder(),
               transport == Transport::Tls ? &server_identity_ : nullptr) {
  std::signal(SIGPIPE, SIG_IGN);
  if (transport == Transport::Tls) client_tls_.reset(SSL_CTX_new(TLS_client_method()));
  if (!log::select_file(files_.folder() + "/log")) throw std::runtime_error("cannot open the log");
  log::quiet();
  write_config(changes);
  restart_proxy();
}

// The reset of a released connection owns itself, and would be reported as a leak.
Stage::~Stage() {
  try {
    run_for(std::chrono::milliseconds(10));
  } catch (const std::exception& error) {
    ADD_FAILURE() << error.what();
  }
}

void Stage::write_config(Settings changes) const {
  changes.insert({{"num_init_children", "1"}, {"listen_addresses", "'127.0.0.1'"}});
  if (client_tls_) {
    changes = certificates_.for_clients(changes);
    changes.insert({"server_tls_sslmode", "require"});
  }
  for (int node = 0; node < kNodes; ++node) {
    const Address& address = network_.address(node);
    changes[fmt::format("backend_hostname{}", node)] =
        fmt::format("'{}'", address.folder.empty() ? "127.0.0.1" : address.folder);
    changes[fmt::format("backend_port{}", node)] = std::to_string(address.port);
  }
  std::string text = initialize(cluster_, files_, {.auto_promote = false});
  for (const auto& [name, value] : changes) text += fmt::format("{} = {}\n", name, value);
  write_file(files_.config_file(), text);
}

void Stage::restart_proxy() {
  proxy_.reset();
  for (Link& link : network_.links()) link.cut();
  proxy_ = std::make_unique<InProcessProxy>(files_.config_file());
  if (!run_until([this] { return proxy_->is_healthy(); }))
    throw std::runtime_error("the nodes do not come up:\n" + log());
}

// A Unix socket delivers before send() returns, which loopback TCP does not promise.
Address Stage::proxy_address() const {
  return {client_tls_ ? "" : files_.folder(), files_.port()};
}

bool Stage::run_until(const std::function<bool()>& condition, Time limit) {
  const Time end = now() + limit;
  while (!condition()) {
    if (now() >= end) return false;
    step(end);
  }
  return true;
}

void Stage::run_for(Time duration) {
  run_until([] { return false; }, duration);
}

void Stage::hurry(bool on) {
  hurried_since_ = on ? std::optional(now()) : std::nullopt;
  for (Link& link : network_.links()) link.repeat_checks(on);
}

// Work takes a microsecond, so that events have an order. Without work, the clock jumps to the
// next event.
void Stage::step(Time limit) {
  constexpr std::chrono::milliseconds kShortTimer{3};
  constexpr std::chrono::seconds kLongestSkip{1};
  const Time after_work = now() + Time{1};
  Time next = kNever;
  for (const Opener opener : {Opener::OtherRole, Opener::Child}) {
    for (EventLoop* loop : proxy_->loops(opener))
      next = std::min(next, clock_.turn(*loop).value_or(after_work));
    if (network_.collect(opener)) next = after_work;
  }
  next = std::min(next, clock_.next_precise_timer());
  if (hurried_since_ && next - now() > kShortTimer)
    next = std::max(next, now() + std::min<Time>(now() - *hurried_since_, kLongestSkip));
  next = std::min({next, limit, network_.next_event()});
  clock_.advance_to(std::max(next, after_work));
  servers_.on_time(now());
  network_.deliver();
}

} // namespace weir::test
