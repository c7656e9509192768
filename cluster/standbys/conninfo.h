// The text of primary_conninfo: whom a standby follows, and how to let it follow another without
// touching anything else of it (users, passwords, options; also those that this libpq does not
// know). Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace weir::cluster {

struct SenderAddress {
  std::string host; // hostaddr if there is no host; may be a list by commas; empty: libpq's default
  std::string port; // likewise
  bool operator==(const SenderAddress&) const = default;
};

// Both forms that libpq takes: keyword=value, and a URI.
Result<SenderAddress> sender_in(std::string_view conninfo);

// The same with another HOST (a name, an address or a directory) and PORT. A URI becomes keywords
// and values.
Result<std::string> with_sender(std::string_view conninfo, std::string_view host, int port);

// The same with another application_name.
Result<std::string> with_application_name(std::string_view conninfo, std::string_view name);

// Whether libpq's `host` names a Unix socket or a loopback address. Empty is the default socket.
bool is_local_host(std::string_view host);

// A value as it stands behind "keyword=", quoted if it needs to be.
std::string conninfo_value(std::string_view value);

} // namespace weir::cluster
