// OpenLDAP's client library. It is loaded at its first use, because its file name differs between
// the systems on which one pgweir binary runs.
#pragma once

#include <ldap.h>

#include "common/base/result.h"

namespace weir::auth {

struct LdapLibrary {
  const char* option_on = nullptr; // LDAP_OPT_ON
  decltype(&ber_sockbuf_ctrl) sockbuf_ctrl = nullptr;
  decltype(&ldap_count_entries) count_entries = nullptr;
  decltype(&ldap_err2string) err2string = nullptr;
  decltype(&ldap_first_entry) first_entry = nullptr;
  decltype(&ldap_free_urldesc) free_urldesc = nullptr;
  decltype(&ldap_get_dn) get_dn = nullptr;
  decltype(&ldap_get_option) get_option = nullptr;
  decltype(&ldap_initialize) initialize = nullptr;
  decltype(&ldap_memfree) memfree = nullptr;
  decltype(&ldap_msgfree) msgfree = nullptr;
  decltype(&ldap_sasl_bind_s) sasl_bind_s = nullptr;
  decltype(&ldap_search_ext_s) search_ext_s = nullptr;
  decltype(&ldap_set_option) set_option = nullptr;
  decltype(&ldap_start_tls_s) start_tls_s = nullptr;
  decltype(&ldap_unbind_ext) unbind_ext = nullptr;
  decltype(&ldap_url_parse) url_parse = nullptr;
};

// Thread-safe. Every call has the result of the first, and the library stays loaded.
Status load_ldap();
// Only after load_ldap() has succeeded.
const LdapLibrary& libldap();

} // namespace weir::auth
