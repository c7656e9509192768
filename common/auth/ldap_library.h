// OpenLDAP's client library. It is loaded at its first use, because its file name differs between
// the systems on which one pgweir binary runs.
#pragma once

#include <ldap.h>

#include <string>

#include "common/base/result.h"

namespace weir::auth {

struct LdapLibrary {
  struct Symbol {
    void* address;
    template <typename T> operator T*() const { return reinterpret_cast<T*>(address); }
  };
  Symbol find(const char* name);

  void* handle = nullptr; // from dlopen()
  std::string missing{};  // the last name that find() did not find

  const char* option_on = find("ber_pvt_opt_on"); // LDAP_OPT_ON
  decltype(&ber_sockbuf_ctrl) sockbuf_ctrl = find("ber_sockbuf_ctrl");
  decltype(&ldap_count_entries) count_entries = find("ldap_count_entries");
  decltype(&ldap_err2string) err2string = find("ldap_err2string");
  decltype(&ldap_first_entry) first_entry = find("ldap_first_entry");
  decltype(&ldap_free_urldesc) free_urldesc = find("ldap_free_urldesc");
  decltype(&ldap_get_dn) get_dn = find("ldap_get_dn");
  decltype(&ldap_get_option) get_option = find("ldap_get_option");
  decltype(&ldap_initialize) initialize = find("ldap_initialize");
  decltype(&ldap_memfree) memfree = find("ldap_memfree");
  decltype(&ldap_msgfree) msgfree = find("ldap_msgfree");
  decltype(&ldap_sasl_bind_s) sasl_bind_s = find("ldap_sasl_bind_s");
  decltype(&ldap_search_ext_s) search_ext_s = find("ldap_search_ext_s");
  decltype(&ldap_set_option) set_option = find("ldap_set_option");
  decltype(&ldap_start_tls_s) start_tls_s = find("ldap_start_tls_s");
  decltype(&ldap_unbind_ext) unbind_ext = find("ldap_unbind_ext");
  decltype(&ldap_url_parse) url_parse = find("ldap_url_parse");
};

// Thread-safe. Every call has the result of the first, and the library stays loaded.
Status load_ldap();
// Only after load_ldap() has succeeded.
const LdapLibrary& libldap();

} // namespace weir::auth
