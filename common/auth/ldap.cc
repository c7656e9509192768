#include "common/auth/ldap.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <array>
#include <future>
#include <memory>
#include <mutex>
#include <thread>

#include "common/auth/ldap_library.h"
#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/base/unique_fd.h"

namespace weir::auth {
namespace {

static_assert(static_cast<int>(LdapOptions::Scope::Base) == LDAP_SCOPE_BASE &&
              static_cast<int>(LdapOptions::Scope::OneLevel) == LDAP_SCOPE_ONELEVEL &&
              static_cast<int>(LdapOptions::Scope::Subtree) == LDAP_SCOPE_SUBTREE);

using SteadyClock = std::chrono::steady_clock;
using LdapString = std::unique_ptr<char, decltype(&ldap_memfree)>;

std::unexpected<Error> ldap_refusal(std::string message) {
  return fail(make_error(sqlstate::kInvalidPassword, std::move(message)));
}

// Both DNs (RFC 4514) and filters (RFC 4515) accept \XX for any byte.
std::string escape_value(std::string_view value, std::string_view special) {
  std::string out;
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto byte = static_cast<unsigned char>(value[i]);
    const bool outer_blank = byte == ' ' && (i == 0 || i + 1 == value.size());
    if (byte < ' ' || outer_blank || special.find(value[i]) != std::string_view::npos) {
      out += '\\' + to_hex(value.substr(i, 1));
    } else {
      out += value[i];
    }
  }
  return out;
}

// Shuts a socket down at a deadline, unless it is destroyed first. libldap's own timeouts do not
// cover the TLS handshake.
class SocketDeadline {
public:
  SocketDeadline(UniqueFd socket, SteadyClock::time_point deadline) {
    thread_ = std::jthread([fd = std::move(socket), cancelled = cancel_.get_future(), deadline] {
      if (cancelled.wait_until(deadline) == std::future_status::timeout)
        ::shutdown(fd.get(), SHUT_RDWR);
    });
  }

private:
  std::jthread thread_;
  std::promise<void> cancel_; // last: destroying it ends the wait, before thread_ is joined
};

// One authentication attempt on one server.
class LdapAttempt {
public:
  LdapAttempt(const LdapOptions& options, const std::string& url, SteadyClock::time_point deadline)
      : options_(options), url_(url), deadline_(deadline) {}

  Status authenticate(const std::string& user, const std::string& password) {
    WEIR_TRY(open());
    const Result<std::string> dn =
        options_.base_dn.empty()
            ? options_.prefix + escape_value(user, ",+\"\\<>;=#") + options_.suffix
            : search(user);
    if (!dn) return fail(dn.error());
    const int code = bind(*dn, password);
    if (code <= LDAP_SUCCESS || code == LDAP_BUSY || code == LDAP_UNAVAILABLE)
      return check(code, "bind");
    return ldap_refusal("LDAP server " + url_ + " refused \"" + *dn +
                        "\": " + libldap().err2string(code));
  }

private:
  struct Unbind {
    void operator()(LDAP* handle) const { libldap().unbind_ext(handle, nullptr, nullptr); }
  };

  static int on_connect(LDAP*, Sockbuf* buffer, LDAPURLDesc*, sockaddr*, ldap_conncb* callbacks) {
    auto& self = *static_cast<LdapAttempt*>(callbacks->lc_arg);
    int fd = -1;
    libldap().sockbuf_ctrl(buffer, LBER_SB_OPT_GET_FD, &fd);
    // A duplicate, because libldap may close its descriptor before the deadline.
    UniqueFd socket(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
    if (!socket.valid()) return -1;
    try {
      self.guard_ = std::make_unique<SocketDeadline>(std::move(socket), self.deadline_);
    } catch (const std::exception&) {
      return -1;
    }
    // With a network timeout, libldap 2.5 busy-waits during the TLS handshake.
    const timeval no_timeout{-1, 0};
    return self.set(LDAP_OPT_NETWORK_TIMEOUT, &no_timeout) ? 0 : -1;
  }

  bool set(int option, const void* value) {
    return libldap().set_option(handle_.get(), option, value) == LDAP_OPT_SUCCESS;
  }

  bool uses_tls() const { return options_.start_tls || url_.starts_with("ldaps:"); }

  Status check(int code, const std::string& action) const {
    if (code == LDAP_SUCCESS) return {};
    const bool late = SteadyClock::now() >= deadline_;
    // libldap reports a rejected certificate as a connection failure.
    const bool maybe_tls = uses_tls() && !late && code < 0;
    return fail(make_error(
        sqlstate::kConnectionFailure,
        "LDAP " + action + " failed on " + url_ + ": " +
            libldap().err2string(late ? LDAP_TIMEOUT : code),
        {},
        maybe_tls ? "The server's certificate must match its host name and be signed by a CA in "
                    "ldapcacert or in TLS_CACERT of ldap.conf."
                  : ""));
  }

  // A TLS context of its own keeps TLS_REQCERT in ldap.conf from turning verification off. Such a
  // context does not inherit the other settings.
  bool configure_tls() {
    for (const int option :
         {LDAP_OPT_X_TLS_CACERTFILE, LDAP_OPT_X_TLS_CACERTDIR, LDAP_OPT_X_TLS_CERTFILE,
          LDAP_OPT_X_TLS_KEYFILE, LDAP_OPT_X_TLS_CRLFILE, LDAP_OPT_X_TLS_CIPHER_SUITE}) {
      char* value = nullptr;
      libldap().get_option(nullptr, option, static_cast<void*>(&value));
      const LdapString owner(value, libldap().memfree);
      if (value != nullptr && !set(option, value)) return false;
    }
    if (!options_.ca_file.empty() && !(set(LDAP_OPT_X_TLS_CACERTFILE, options_.ca_file.c_str()) &&
                                       set(LDAP_OPT_X_TLS_CACERTDIR, nullptr)))
      return false;
    const int require = LDAP_OPT_X_TLS_DEMAND;
    const int is_server = 0;
    // The first context initializes the TLS library, without a lock.
    static std::mutex mutex;
    const std::lock_guard lock(mutex);
    return set(LDAP_OPT_X_TLS_REQUIRE_CERT, &require) && set(LDAP_OPT_X_TLS_NEWCTX, &is_server);
  }

  Status open() {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline_ - SteadyClock::now()).count();
    if (left <= 0) return check(LDAP_TIMEOUT, "connection");
    LDAP* handle = nullptr;
    WEIR_TRY(check(libldap().initialize(&handle, url_.c_str()), "setup"));
    handle_.reset(handle);
    const int version = LDAP_VERSION3;
    const timeval timeout{left / 1000, left % 1000 * 1000};
    if (!set(LDAP_OPT_PROTOCOL_VERSION, &version) || !set(LDAP_OPT_REFERRALS, LDAP_OPT_OFF) ||
        !set(LDAP_OPT_RESTART, libldap().option_on) || !set(LDAP_OPT_NETWORK_TIMEOUT, &timeout) ||
        !set(LDAP_OPT_CONNECT_CB, &callbacks_))
      return check(LDAP_LOCAL_ERROR, "setup");
    if (uses_tls() && !configure_tls()) return check(LDAP_LOCAL_ERROR, "certificate loading");
    if (!options_.start_tls) return {};
    return check(libldap().start_tls_s(handle, nullptr, nullptr), "StartTLS");
  }

  int bind(const std::string& dn, std::string password) {
    berval credentials{password.size(), password.data()};
    return libldap().sasl_bind_s(handle_.get(), dn.c_str(), LDAP_SASL_SIMPLE, &credentials, nullptr,
                                 nullptr, nullptr);
  }

  // The DN of the only entry that matches.
  Result<std::string> search(const std::string& user) {
    WEIR_TRY(check(bind(options_.bind_dn, options_.bind_password), "bind for the search"));
    const std::string filter =
        with_replaced(options_.search_filter, "$username", escape_value(user, "*()\\"));
    std::string no_attributes = LDAP_NO_ATTRS;
    std::array<char*, 2> attributes{no_attributes.data(), nullptr};
    LDAP* const handle = handle_.get();
    LDAPMessage* reply = nullptr;
    const int code = libldap().search_ext_s(
        handle, options_.base_dn.c_str(), static_cast<int>(options_.scope), filter.c_str(),
        attributes.data(), 0, nullptr, nullptr, nullptr, /*sizelimit=*/2, &reply);
    const std::unique_ptr<LDAPMessage, decltype(&ldap_msgfree)> owner(reply, libldap().msgfree);
    const int count = libldap().count_entries(handle, reply);
    if (count > 1) return ldap_refusal("LDAP search for " + filter + " found several entries");
    WEIR_TRY(check(code, "search"));
    const LdapString dn(count == 1 ? libldap().get_dn(handle, libldap().first_entry(handle, reply))
                                   : nullptr,
                        libldap().memfree);
    if (!dn || *dn == '\0') return ldap_refusal("LDAP search for " + filter + " found no entry");
    return std::string(dn.get());
  }

  const LdapOptions& options_;
  const std::string& url_;
  SteadyClock::time_point deadline_;
  ldap_conncb callbacks_{&on_connect, [](LDAP*, Sockbuf*, ldap_conncb*) {}, this};
  std::unique_ptr<SocketDeadline> guard_;
  std::unique_ptr<LDAP, Unbind> handle_; // last: unbinding needs callbacks_ and guard_
};

} // namespace

Status check_ldap(const LdapOptions& options, const std::string& user, const std::string& password,
                  std::chrono::milliseconds timeout) {
  // A server may treat either as an anonymous bind, which succeeds.
  if (user.empty() || password.empty()) return ldap_refusal("empty user name or password");
  WEIR_TRY(load_ldap());
  // The first call into libldap reads ldap.conf and must not run concurrently.
  static std::once_flag initialized;
  std::call_once(initialized, [] {
    int version = 0;
    libldap().get_option(nullptr, LDAP_OPT_PROTOCOL_VERSION, &version);
  });
  const auto deadline = SteadyClock::now() + timeout;
  Status result = fail(make_error(sqlstate::kConnectionFailure, "no LDAP server is configured"));
  auto remaining = std::ssize(options.urls);
  for (const std::string& url : options.urls) {
    // A server that hangs must leave time for the others.
    const auto now = SteadyClock::now();
    result = LdapAttempt(options, url, now + (deadline - now) / remaining--)
                 .authenticate(user, password);
    if (result || result.error().sqlstate != sqlstate::kConnectionFailure) break;
  }
  return result;
}

} // namespace weir::auth
