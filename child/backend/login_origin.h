// Where a login comes from, as far as pg_hba.conf can tell. A server that asks pgweir for no
// password has admitted pgweir's address or identity, which says nothing about a client from
// elsewhere.
#pragma once

#include <cstdint>

namespace weir::child {

// Each value includes those before it: a process of pgweir's user can use the loopback address, and
// a local process can reach a remote server from this machine's address.
enum class LoginOrigin : std::uint8_t {
  OwnUser,    // pgweir's system user, which has its certificate and passes peer authentication
  Loopback,   // a process on this machine
  OwnAddress, // the same, over one of the machine's network addresses
  Elsewhere,
};

// Whether the server would see the client as it has seen pgweir.
constexpr bool shares_origin(LoginOrigin client, LoginOrigin pgweir) {
  return client != LoginOrigin::Elsewhere && client <= pgweir;
}

} // namespace weir::child
