// Who may speak to the watchdog's etcd: whoever knows wd_authkey. Each machine derives the same
// certificate authority from it, and signs for itself a certificate that all others take. Nothing
// is copied from machine to machine.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"

struct evp_pkey_st;
struct ssl_ctx_st;

namespace weir::etcd {

// Texts in PEM.
struct Credentials {
  std::string authority;   // whose certificates are taken
  std::string certificate; // one's own
  std::string key;
};

// The authority that a key stands for. The same key gives the same authority everywhere, and in
// every release.
class Authority {
public:
  // Takes some 0.1 s: a certificate can be tried against guesses of the key, so each guess shall
  // cost that too.
  static Result<Authority> derive(std::string_view authkey);

  // For a server: NAMES are the host names and addresses under which others reach it. Without any
  // it is for a client, from wherever.
  Result<Credentials> sign(const std::vector<std::string>& names) const;

private:
  explicit Authority(std::shared_ptr<evp_pkey_st> key) : key_(std::move(key)) {}
  std::shared_ptr<evp_pkey_st> key_;
};

using TlsContext = std::shared_ptr<ssl_ctx_st>;
// For connections to servers of that authority. Without a certificate of one's own none is shown.
Result<TlsContext> client_context(const Credentials& credentials);

// Whether HOST is this machine alone: localhost, 127.x.x.x or ::1. Names are not looked up.
bool is_loopback(std::string_view host);

} // namespace weir::etcd
