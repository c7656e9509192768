#include "common/security/login_token.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/io/wake.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::security {

void LoginToken::fetch(const TokenSource& source, shmem::TokenKey key, shmem::ServerTokens::Use use,
                       std::function<void(const Status&)> done) {
  cancel();
  text_.clear();
  refused_ = 0;
  source_ = source;
  key_ = std::move(key);
  use_ = use;
  done_ = std::move(done);
  began_ = monotonic_now();
  poll();
}

void LoginToken::accepted() const {
  if (!text_.empty()) source_.table->accepted(key_);
}

void LoginToken::replace(std::function<void(bool)> done) {
  if (refused_ != 0) {
    log_rejection();
    return done(false);
  }
  refused_ = version_;
  done_ = [this, rejected = text_, done = std::move(done)](const Status& fetched) {
    const bool replaced = fetched && text_ != rejected;
    if (!replaced) log_rejection();
    done(replaced);
  };
  began_ = monotonic_now();
  poll_.arm(Milliseconds::zero());
}

void LoginToken::log_rejection() const {
  if (source_.table->first_rejection(key_))
    log::warning("the server {}:{} rejected the password from server_password_command for user "
                 "\"{}\": check the command, and that this role may log in with its passwords",
                 key_.host, key_.port, key_.user);
}

void LoginToken::poll() {
  using enum shmem::ServerTokens::Lookup::State;
  const Monotonic now = monotonic_now();
  shmem::ServerTokens::Lookup found = source_.table->find(key_, use_, refused_, now);
  if (found.wakes_parent) source_.parent->notify();
  const auto waited = now - began_;
  if (found.state == Pending && waited < source_.patience)
    return poll_.arm(
        std::clamp<Monotonic::duration>(waited / 4, Milliseconds(2), Milliseconds(50)));

  const auto done = std::exchange(done_, nullptr);
  if (found.state == Ready) {
    text_ = std::move(found.text);
    version_ = found.version;
    return done({});
  }
  if (found.state == Pending) found.text = "has not returned a password in time";
  if (found.state == TableFull) {
    found.text =
        fmt::format("was not started: {} other combinations of host, port and user are in use",
                    shmem::ServerTokens::kCapacity);
  }
  done(fail(make_fatal(sqlstate::kCannotConnectNow,
                       fmt::format("no password for server user \"{}\": server_password_command {}",
                                   key_.user, found.text))));
}

bool reports_invalid_authorization(std::string_view message) {
  return message.find(" 28P01: ") != std::string_view::npos ||
         message.find(" 28000: ") != std::string_view::npos;
}

} // namespace weir::security
